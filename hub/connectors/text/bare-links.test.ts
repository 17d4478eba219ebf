import { expect, test } from "vitest";
import { bareLinksIn } from "./bare-links.ts";

test.each<[string, ...string[]]>([
  ["Here: https://shop.example/товары/лампа (in stock)", "https://shop.example/товары/лампа"],
  ["انظر https://متجر.example/مصباح، شكرًا", "https://متجر.example/مصباح"],
  ["请访问https://a.example/文档。或www.b.example，谢谢", "https://a.example/文档", "https://www.b.example"],
  ["(see https://a.example/wiki/Lamp_(oil)).", "https://a.example/wiki/Lamp_(oil)"],
  ["*http://localhost:3000/?q=a*b*: ok", "http://localhost:3000/?q=a*b"],
  ["HTTPS://a.example/?to=https://www.b.example/v_", "HTTPS://a.example/?to=https://www.b.example/v_"],
  ["See https://my_shop.example.com/__1__/a.pdf.", "https://my_shop.example.com/__1__/a.pdf"],
  ["_Visit www.example.com_...or call"],
  ["awww.nice ann@www.a.example www. https:// readme.md javascript:alert(1)"],
])("finds the links in %j", (text, ...urls) => {
  expect(bareLinksIn(text).map(({ url }) => url)).toEqual(urls);
});
