import type { VNode } from "preact";
import { Panel } from "../../parts/layout.tsx";

const EXAMPLES = [
  ["A field", '{"/env": "prod"}'],
  ["Two conditions", '{"/env": "prod", "/port": {"gte": 8000}}'],
  ["A missing field", '{"/owner": {"exists": false}}'],
  ["Text in a value", '{"value": {"contains": "timeout"}}'],
] as const;

const WORDS = [
  ["/spec/image", "a field of the JSON; goes through arrays"],
  ["key value contentType", "parts of the row, as text"],
  ["version modRevision createRevision", "its numbers"],
  ["eq in", "this value; one of a list"],
  ["gt gte lt lte", "bounds, for numbers or strings"],
  ["startsWith contains matches", "strings; matches takes RE2"],
  ["exists", "true or false"],
  ["and or not", "combine filters"],
] as const;

export function Examples({ onChoose }: { onChoose: (where: string) => void }): VNode {
  return (
    <div class="row wrap small" role="group" aria-label="Examples">
      <span class="quiet">Start from</span>
      {EXAMPLES.map(([name, where]) => (
        <button key={name} type="button" title={where} onClick={() => onChoose(where)}>
          {name}
        </button>
      ))}
    </div>
  );
}

export function Help(): VNode {
  return (
    <Panel title="Write a filter">
      <dl class="pad stack tight">
        {WORDS.map(([words, meaning]) => (
          <div key={words}>
            <dt>
              <code>{words.replaceAll(" ", ", ")}</code>
            </dt>
            <dd class="quiet small">{meaning}</dd>
          </div>
        ))}
      </dl>
    </Panel>
  );
}
