import { defineConfig } from "vite";

// The server embeds these exact file names: node/areas/src/web/assets.rs.
export default defineConfig({
  // A reverse proxy may serve the UI below a path prefix.
  base: "./",
  build: {
    modulePreload: false,
    assetsInlineLimit: 0,
    rolldownOptions: { output: { entryFileNames: "app.js", chunkFileNames: "[name].js", assetFileNames: "app[extname]" } },
  },
});
