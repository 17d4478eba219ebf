import ts from "typescript";
import { code, item, sentence } from "./markdown.ts";
import { docOf, sourceOf } from "./sources.ts";

/** A diagnostics channel, as its source code describes it. */
export interface ChannelReference {
  readonly name: string;
  /** The name of its events' interface. */
  readonly event: string;
  /** The doc comment of that interface. */
  readonly meaning: string;
}

/** Lists the channels in `channels.ts`, in order, with the documentation of their events from `events.ts`. */
export function channelReferences(): readonly ChannelReference[] {
  const interfaces = new Map<string, ts.InterfaceDeclaration>();
  visit(sourceOf("node/observability/events.ts"), (node) => {
    if (ts.isInterfaceDeclaration(node)) interfaces.set(node.name.text, node);
  });
  const found: ChannelReference[] = [];
  visit(sourceOf("node/observability/channels.ts"), (node) => {
    if (!ts.isAsExpression(node) || !ts.isCallExpression(node.expression) || !ts.isTypeReferenceNode(node.type)) return;
    const [name] = node.expression.arguments;
    const event = node.type.typeArguments?.[0]?.getText() ?? "";
    const declaration = interfaces.get(event);
    if (name === undefined || !ts.isStringLiteral(name) || declaration === undefined)
      throw new Error(`No event interface found for ${node.getText()}; declare it in events.ts`);
    found.push({ name: name.text, event, meaning: meaningOf(declaration) });
  });
  return found;
}

/** Lists every diagnostics channel of a member. */
export function nodeChannels(): string {
  return channelReferences()
    .map(({ name, event, meaning }) => item([`${code(name)} (${code(event)}): ${sentence(meaning)}`]))
    .join("");
}

function meaningOf(declaration: ts.InterfaceDeclaration): string {
  const comment = docOf(declaration);
  if (comment === "") throw new Error(`${declaration.name.text} has no doc comment; add one in events.ts`);
  return comment;
}

function visit(node: ts.Node, each: (node: ts.Node) => void): void {
  each(node);
  ts.forEachChild(node, (child) => visit(child, each));
}
