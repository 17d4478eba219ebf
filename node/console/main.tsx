import "./dispose.ts";
import { render } from "preact";
import { start } from "./cluster/account.ts";
import { App } from "./frame/app.tsx";

render(<App />, document.body);
void start();
