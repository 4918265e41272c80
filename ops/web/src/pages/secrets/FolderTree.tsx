import { Icon } from "../../components/Icon";
import { number } from "../../lib/format";
import { href } from "../../lib/router";
import type { Folder } from "./listing";

const CHILDREN_MAX = 100;

interface Props {
  environment: string;
  folder: Folder;
  /** Empty, or with a trailing slash, as is `selected`. */
  path: string;
  selected: string;
  isProtected: (path: string) => boolean | undefined;
}

/** A folder, and its children if the selected folder is this one or below it. */
export function FolderTree({ environment, folder, path, selected, isProtected }: Props) {
  const children: [string, Folder][] = [];
  for (const child of selected.startsWith(path) ? folder.children : []) if (children.push(child) === CHILDREN_MAX) break;
  return (
    <>
      <a
        href={href(`secrets/${environment}`, { folder: path })}
        title={isProtected(path) ? "Changes need approval" : undefined}
        aria-current={path === selected ? "true" : undefined}
      >
        <Icon name={isProtected(path) ? "lock" : "folder"} />
        <span>{path.split("/").at(-2) ?? "All secrets"}</span>
        <small>{number(folder.secrets)}</small>
      </a>
      {children.length > 0 && (
        <ul>
          {children.map(([name, child]) => (
            <li key={name}>
              <FolderTree
                environment={environment}
                folder={child}
                path={`${path}${name}/`}
                selected={selected}
                isProtected={isProtected}
              />
            </li>
          ))}
          {folder.children.size > CHILDREN_MAX && (
            <li>
              <small class="muted">Search to find {number(folder.children.size - CHILDREN_MAX)} more</small>
            </li>
          )}
        </ul>
      )}
    </>
  );
}
