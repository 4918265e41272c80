/** Returns a function that names the places of this tab that contain a text. */
export function watch({ page, context }) {
  const seen = { requests: [], responses: [], console: [] };
  page.on("request", (request) => seen.requests.push(request.url(), request.postData(), JSON.stringify(request.headers())));
  page.on("requestfinished", (request) =>
    seen.responses.push(
      request
        .response()
        .then((response) => response.text())
        .catch(() => ""),
    ),
  );
  page.on("console", (message) => seen.console.push(message.text()));
  return async (text) => {
    const inPage = await page.evaluate(() => ({
      page: document.documentElement.outerHTML,
      inputs: [...document.querySelectorAll("input, textarea")].map((input) => input.value),
      url: [location.href, history.state],
      sessionStorage: { ...sessionStorage },
    }));
    const storage = await context.storageState({ indexedDB: true });
    const places = {
      ...inPage,
      ...seen,
      responses: await Promise.all(seen.responses),
      cookies: storage.cookies,
      storage: storage.origins,
    };
    return Object.keys(places).filter((place) => JSON.stringify(places[place]).includes(text));
  };
}
