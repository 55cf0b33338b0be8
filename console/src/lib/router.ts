// The location is "#/page?name=value", so the broker serves one HTML file and every view has a link.
import { Store, useStore } from './store';
import { query, type Params } from './url';

function parse() {
  const [, page = '', search = ''] = /^#?\/?([^?]*)(.*)$/.exec(location.hash) ?? [];
  return { page: page || 'overview', params: Object.fromEntries(new URLSearchParams(search)) };
}

export const route = new Store(parse());
addEventListener('hashchange', () => {
  route.set(parse());
  scrollTo(0, 0);
});

export const href = (page: string, params: Params = {}) => `#/${page}${query(params)}`;
export const useParams = () => useStore(route).params;

export function navigate(page: string, params?: Params) {
  location.hash = href(page, params);
}

/** Changes parameters of the current page without adding a history entry. */
export function setParams(changes: Params) {
  const { page, params } = parse();
  history.replaceState(null, '', href(page, { ...params, ...changes }));
  route.set(parse());
}
