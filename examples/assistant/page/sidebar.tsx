import { conversationList, type ListFilter } from "concord-kv/chat";
import type { MatchPage } from "concord-kv/hub";
import { type ReactNode, useEffect, useMemo, useState, useSyncExternalStore } from "react";
import { type Session, signOut } from "./session.ts";

const linkTo = (...names: string[]): string => `#${names.map(encodeURIComponent).join("/")}`;

interface Props {
  readonly session: Session;
  readonly current: string;
}

export function Sidebar({ onClose, ...props }: Props & { onClose: () => void }): ReactNode {
  const [search, setSearch] = useState("");
  const [showsArchive, setShowsArchive] = useState(false);
  return (
    <nav aria-label="Chats">
      <div className="row">
        <a className="button primary" href="#">
          New chat
        </a>
        <button className="narrow-only" onClick={onClose}>
          Close
        </button>
      </div>
      <input
        type="search"
        aria-label="Search"
        placeholder="Search"
        maxLength={256}
        onChange={(event) => setSearch(event.target.value)}
      />
      <div className="lists">
        {search.trim() !== "" ? (
          <Matches session={props.session} search={search} />
        ) : showsArchive ? (
          <List {...props} heading="Archive" archived />
        ) : (
          <>
            <List {...props} heading="Pinned" pinned archived={false} />
            <List {...props} heading="Recent" pinned={false} archived={false} />
          </>
        )}
      </div>
      <div className="row">
        <button onClick={() => setShowsArchive(!showsArchive)}>{showsArchive ? "Show recent" : "Show archive"}</button>
        <button onClick={() => void signOut(props.session)}>Sign out</button>
      </div>
    </nav>
  );
}

function List({
  session: { hub },
  current,
  heading,
  pinned,
  archived,
}: Props & ListFilter & { heading: string }): ReactNode {
  const list = useMemo(() => conversationList(hub, { pinned, archived }), [hub, pinned, archived]);
  const { items, hasMore } = useSyncExternalStore(list.subscribe, list.getSnapshot);
  if (items.length === 0) return null;
  return (
    <section aria-label={heading}>
      <h2>{heading}</h2>
      {items.map(({ name, title, last }) => (
        <a key={name} href={linkTo(name)} aria-current={name === current ? "page" : undefined}>
          {title ?? last.text ?? "New chat"}
        </a>
      ))}
      {hasMore && <button onClick={list.loadMore}>More chats</button>}
    </section>
  );
}

function Matches({ session: { hub, person }, search }: { session: Session; search: string }): ReactNode {
  const [found, setFound] = useState<MatchPage & { search: string }>();
  const load = async (before?: MatchPage): Promise<typeof found> => {
    const page = await hub.search(person, { search, ...(before?.cursor && { cursor: before.cursor }) });
    return { ...page, search, items: [...(before?.items ?? []), ...page.items] };
  };
  useEffect(() => {
    let isCurrent = true;
    const timer = setTimeout(() => void load().then((page) => isCurrent && setFound(page)), 300);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [search]);
  return (
    <section aria-label="Matches" className="matches">
      <h2>{found?.search !== search ? "Searching…" : found.items.length === 0 ? "No matches" : "Matches"}</h2>
      {found?.items.map(({ id, conversation, before, match, after }) => (
        <a key={id} href={linkTo(conversation, id)}>
          {before}
          <mark>{match}</mark>
          {after}
        </a>
      ))}
      {found?.cursor && <button onClick={() => void load(found).then(setFound)}>More matches</button>}
    </section>
  );
}
