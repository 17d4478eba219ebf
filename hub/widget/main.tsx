// The entry of widget.js. See docs/hub/web-chat.md.
import { effect } from "@preact/signals";
import { render } from "preact";
import { installApi } from "./api.ts";
import { keepInPage } from "./host.ts";
import { leave, session, startSession } from "./page.ts";
import { language, position, setting } from "./settings.ts";
import styles from "./widget.css?inline";
import { Widget } from "./widget.tsx";

/** Returns the accent colour, and black or white, whichever has more contrast on it. That is always above 4.5. */
function accentColours(): string {
  const canvas = document.createElement("canvas").getContext("2d");
  // A canvas turns any opaque sRGB colour into hexadecimal, and ignores an invalid one.
  for (const colour of ["#2b59d9", setting("accent")]) if (canvas && colour) canvas.fillStyle = colour;
  const [accent, ...parts] = /^#(..)(..)(..)$/.exec(canvas?.fillStyle as string) ?? [];
  const [red = 0, green = 0, blue = 0] = parts.map((part) => ((parseInt(part, 16) / 255 + 0.055) / 1.055) ** 2.4);
  const isLight = 0.2126 * red + 0.7152 * green + 0.0722 * blue > 0.179;
  return accent === undefined ? "" : `--accent: ${accent}; --on-accent: ${isLight ? "#000" : "#fff"}`;
}

/** Applies the position and the language, which can change. */
function applySettings(root: HTMLElement): void {
  const { side, offsetX, offsetY } = position.value;
  for (const name of ["left", "right"]) root.classList.toggle(name, side === name);
  for (const [name, offset] of Object.entries({ "--x": offsetX, "--y": offsetY })) {
    const pixels = parseFloat(String(offset));
    root.style.setProperty(name, pixels >= 0 ? `${pixels}px` : null);
  }
  if (language.value === undefined) root.removeAttribute("lang");
  else root.lang = language.value;
  root.dir = language.value === "ar" ? "rtl" : "";
}

function mount(): void {
  const host = document.createElement("concord-chat");
  const shadow = host.attachShadow({ mode: "open" });
  // Unlike a style element, a constructed sheet needs no exception in a content security policy.
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(styles);
  shadow.adoptedStyleSheets = [sheet];
  const root = shadow.appendChild(document.createElement("div"));
  Object.assign(root, { className: `root ${setting("theme") ?? ""}`, popover: "manual" });
  root.style.cssText = accentColours();
  effect(() => applySettings(root));
  // A phone's keyboard covers the page instead of making it smaller.
  for (const type of ["resize", "scroll"])
    visualViewport?.addEventListener(type, function (this: VisualViewport) {
      root.style.setProperty("--top", this.scale === 1 ? `${this.offsetTop}px` : null);
      root.style.setProperty("--height", this.scale === 1 ? `${this.height}px` : null);
    });
  keepInPage(host, root, (isInside) => {
    if (!isInside) leave();
    // Without a snapshot, the check of the opening is still running.
    else if (session.isOpen.value && session.snapshot.value) session.enter();
  });
  startSession();
  render(<Widget />, root);
}

if (installApi()) {
  if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", mount);
  else mount();
}
