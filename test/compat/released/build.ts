// Builds the last release and prints its folder, so that CI can do this ahead of the rolling upgrade.
import { checkOut } from "./checkout.ts";
import { Release } from "./release.ts";

console.log(checkOut(Release.last()));
