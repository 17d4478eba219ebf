import { type ReactNode, StrictMode, useEffect, useState } from "react";
import { createRoot } from "react-dom/client";
import { openSession, type Session } from "./session.ts";
import { Sidebar } from "./sidebar.tsx";
import { SignIn } from "./sign-in.tsx";
import { Thread } from "./thread.tsx";

/** The address names the conversation and a message to jump to, as in `#trip/q1`. A new chat gets a random name. */
function place(): string[] {
  if (location.hash.length < 2) history.replaceState(null, "", `#${crypto.randomUUID()}`);
  return location.hash.slice(1).split("/").map(decodeURIComponent);
}

function App({ session }: { session: Session }): ReactNode {
  const [[conversation = "", match], setPlace] = useState(place);
  const [isListOpen, setListOpen] = useState(false);
  const [problem, setProblem] = useState("");
  useEffect(() => {
    window.onhashchange = () => {
      setPlace(place());
      setListOpen(false);
      setProblem("");
    };
    // Every action that fails, such as renaming without a network, ends up here.
    window.onunhandledrejection = (event) => {
      event.preventDefault();
      setProblem((event.reason as Error).message);
    };
  }, []);
  return (
    <div className={isListOpen ? "app list-open" : "app"}>
      <Sidebar session={session} current={conversation} onClose={() => setListOpen(false)} />
      <Thread key={conversation} {...{ session, conversation, match, problem }} onList={() => setListOpen(true)} />
    </div>
  );
}

const root = createRoot(document.querySelector("#root") as Element);
root.render(<main className="sign-in">Connecting…</main>);
const session = await openSession();
root.render(<StrictMode>{session ? <App session={session} /> : <SignIn />}</StrictMode>);
