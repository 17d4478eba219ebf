import { COMMON } from "./modules/common.ts";
import { HUB } from "./modules/hub.ts";
import type { Module } from "./modules/module.ts";
import { NODE } from "./modules/node.ts";
import { OPERATOR } from "./modules/operator.ts";

/** Oxlint and `tidy.test.ts` enforce this table, and the map of each top-level folder is generated from it. */
export const MODULES: readonly Module[] = [...COMMON, ...NODE, ...OPERATOR, ...HUB];
