import type { ReactNode } from "react";

export const SignIn = (): ReactNode => (
  <main className="sign-in">
    <h1>Assistant</h1>
    <p>Enter the same name in another tab or browser, and you get the same chats.</p>
    <form method="post" action="/sign-in">
      <label>
        Your name <input name="name" required maxLength={20} />
      </label>
      <button className="primary">Sign in</button>
    </form>
  </main>
);
