import { defineConfig } from "vite";

// The server embeds these exact file names: node/areas/src/web/assets.rs.
export default defineConfig({
  // A reverse proxy may serve the UI below a path prefix.
  base: "./",
  // Children as arguments make a smaller bundle than the `children` properties of the automatic runtime.
  oxc: {
    jsx: { runtime: "classic", pragma: "_h", pragmaFrag: "_Fragment" },
    jsxInject: 'import { h as _h, Fragment as _Fragment } from "preact"',
  },
  plugins: [
    {
      // Vite includes its preloader even with `modulePreload: false`. The dynamic imports have nothing to preload.
      name: "no-preloader",
      transform: (_code, id) => (id === "\0vite/preload-helper.js" ? "export const __vitePreload = (load) => load();" : null),
    },
  ],
  build: {
    modulePreload: false,
    assetsInlineLimit: 0,
    rolldownOptions: { output: { entryFileNames: "app.js", chunkFileNames: "[name].js", assetFileNames: "app[extname]" } },
  },
});
