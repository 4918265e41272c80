/** Makes the server answer a tab's requests for a list with two items at a time, so that a short list has several pages. */
export const useSmallPages = (tab, list) =>
  tab.page.route(
    ({ pathname }) => pathname === `/api/v1/${list}`,
    (route) => {
      const url = new URL(route.request().url());
      url.searchParams.set("limit", "2");
      return route.continue({ url: url.href });
    },
  );
