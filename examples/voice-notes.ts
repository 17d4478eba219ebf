// Lets a bot read voice notes. See docs/hub/bots.md.
import { buffer } from "node:stream/consumers";
import { transcribe, type TranscriptionModel } from "ai";
import type { Hub, Turn } from "concord-kv/hub";

export async function transcribeVoiceNotes(hub: Hub, turn: Turn, model: TranscriptionModel): Promise<void> {
  for (const { id, text, files } of turn.messages) {
    const file = files?.find(({ type }) => type?.startsWith("audio/"));
    if (file?.id === undefined || text !== undefined) continue;
    const audio = await buffer((await hub.download(turn.person, file.id)).content);
    // Without a transcript, the model still learns of the voice note, and can ask for a text.
    const heard = await transcribe({ model, audio, abortSignal: turn.signal }).catch(console.error);
    if (heard) await hub.update(turn.person, id, { text: heard.text });
  }
}
