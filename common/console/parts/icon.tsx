import type { VNode } from "preact";

const ring = (x: number, y: number, r: number): string =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0-${2 * r} 0`;

/** SVG paths on a 16 × 16 grid. */
const PATHS = {
  overview: "M1 8h3l2-5 4 10 2-5h3",
  keys: "M2 2h6v3H2zM4 5v7.5h4M4 8.5h4M8 7h6v3H8zM8 11.5h6v2.5H8z",
  changes: "M2 3.5h12M2 8h7M2 12.5h10",
  lock: "M3.5 7h9v7h-9zM5.5 7V4.5a2.5 2.5 0 0 1 5 0V7",
  queue: "M1.5 5h3v6h-3zM7 5h3v6H7zM12.5 5.5 15 8l-2.5 2.5",
  filter: "M1.5 3h13l-5 5.5V14l-3-2V8.5z",
  index: "M3 2h10v12H3zM6 5.5h4M6 8h4M6 10.5h2",
  watch: `M1 8q7-9 14 0q-7 9-14 0${ring(8, 8, 1.7)}`,
  user: `${ring(8, 5, 3)}M2 14.5a6 4.5 0 0 1 12 0`,
  shield: "M8 1.5 13.5 4v4q0 4.5-5.5 6.5Q2.5 12.5 2.5 8V4zM5.7 8l1.6 1.7 3-3.4",
  settings: `M2 4.5h2M8 4.5h6M2 11.5h6M12 11.5h2${ring(6, 4.5, 2)}${ring(10, 11.5, 2)}`,
  chat: "M2 2.5h12v8.5H7.5L4.5 14v-3H2z",
  bell: "M2.5 12h11L12 9.5V6a4 4 0 0 0-8 0v3.5zM6.5 14.2h3",
  send: "M14.5 1.5 10 14.5 7 9 1.5 6zM14.5 1.5 7 9",
  search: `${ring(7, 7, 4.5)}M10.4 10.4 14 14`,
  copy: "M6 6h8v8H6zM10 3.5V2H2v8h1.5",
  check: "m3 8.5 3.5 3.5L13 4.5",
  close: "m4 4 8 8M12 4l-8 8",
  right: "m6 3 5 5-5 5",
  left: "m10 3-5 5 5 5",
  outside: "M7 3H3v10h10V9M10 2h4v4M14 2 8 8",
  more: `${ring(3, 8, 0.6)}${ring(8, 8, 0.6)}${ring(13, 8, 0.6)}`,
  good: `${ring(8, 8, 6.5)}M5.2 8.2l2 2 3.7-4.2`,
  warn: "M8 1.8 14.8 14H1.2zM8 6.5v3.2M8 11.8v.1",
  bad: "M5.2 1.5h5.6l3.7 3.7v5.6l-3.7 3.7H5.2l-3.7-3.7V5.2zM8 4.7v4M8 11.2v.1",
  idle: `${ring(8, 8, 6.5)}M8 4.5V8l2.5 1.5`,
} as const;

export type IconName = keyof typeof PATHS;

/** Icons are decorative. Use them next to text or in a labelled button. */
export function Icon({ name }: { name: IconName }): VNode {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
