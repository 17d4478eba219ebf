// The entry of widget.js. See docs/hub/web-chat.md.
import { render } from "preact";
import { isOpen, run, seen } from "./session.ts";
import { setting } from "./settings.ts";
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

function mount(): void {
  if (document.querySelector("concord-chat") !== null) return;
  // Some routers replace the body with each navigation.
  const host = document.documentElement.appendChild(document.createElement("concord-chat"));
  const shadow = host.attachShadow({ mode: "open" });
  // Unlike a style element, a constructed sheet needs no exception in a content security policy.
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(styles);
  shadow.adoptedStyleSheets = [sheet];
  const root = shadow.appendChild(document.createElement("div"));
  Object.assign(root, { className: `root ${setting("theme") ?? ""}`, popover: "manual" });
  root.style.cssText = accentColours();
  // In the top layer, no transform or stacking order of the page can move or cover the widget.
  if ("popover" in HTMLElement.prototype) root.showPopover();
  // Keep key events from the page, whose shortcuts cannot detect that the visitor is typing in a shadow tree.
  for (const type of ["keydown", "keypress", "keyup"]) root.addEventListener(type, (event) => event.stopPropagation());
  // A phone's keyboard covers the page instead of making it smaller.
  for (const type of ["resize", "scroll"])
    visualViewport?.addEventListener(type, function (this: VisualViewport) {
      root.style.setProperty("--top", this.scale === 1 ? `${this.offsetTop}px` : null);
      root.style.setProperty("--height", this.scale === 1 ? `${this.height}px` : null);
    });
  render(<Widget />, root);
  let running: Promise<never> | undefined;
  isOpen.subscribe((value) => void ((value || seen.value !== "") && (running ??= run())));
}

if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", mount);
else mount();
