import { basename, posix } from "node:path";
import { ConcordError } from "../../../common/errors.ts";
import { isChat } from "./formats/whatsapp-lines.ts";
import { entryOf } from "./formats/whatsapp.ts";
import { type Files, type Source, type SourceFile, unreadable } from "./source.ts";
import { readHead } from "./text.ts";
import { readBlocks } from "./whatsapp-chat.ts";
import { ZipReader } from "./zip.ts";

// Decides which files of an archive have messages, and finds the attachments that they refer to.

/** Attachments can look like exports too, so names choose the documents of an archive. Content decides their format. */
const DOCUMENTS = [
  /^(?!file[-_][a-z\d]+-)(_chat|.*whatsapp.*)\.txt$/i,
  /^messages\.jsonl$/i,
  /^conversations(-\d+)?\.json$/i,
  /^result\.json$/i,
  /^message_\d+\.json$/i,
];
const isText = ({ name }: SourceFile): boolean => /\.(txt|jsonl?|ndjson)$/i.test(name);
const isZip = ({ name }: SourceFile): boolean => /\.zip$/i.test(name);
const depthOf = ({ name }: SourceFile): number => name.split("/").length;
const folderOf = (name: string): string => name.slice(0, name.lastIndexOf("/") + 1);

export async function openArchive(path: string): Promise<Source> {
  const zip = new ZipReader(path);
  try {
    let files = await zip.list();
    const { chats, attached } = await chatsOf(files, new Index(files), basename(path));
    let documents = knownDocuments(files.filter((file) => !attached.has(file)));
    if (documents.length === 0 && chats === 0 && files.some(isZip)) {
      // OpenAI's privacy portal wraps its export in another archive.
      const inner: SourceFile[][] = [];
      for (const archive of files.filter(isZip)) inner.push(await listInner(zip, archive, files.some(isText)));
      documents = knownDocuments(inner.flat());
      if (documents.length > 0) files = [...files.filter((file) => !isZip(file)), ...inner.flat()];
    }
    if (documents.length === 0) documents = sorted(files.filter((file) => isText(file) && !attached.has(file)));
    if (documents.length === 0) {
      const inner = files.find(isZip)?.name;
      throw unreadable(
        `the ZIP archive has no JSON, JSON Lines or text file${inner ? `; unpack it and import ${inner}` : ""}`,
      );
    }
    const index = new Index(files);
    return {
      documents,
      files,
      filesOf: (document) => index.from(document),
      [Symbol.dispose]: () => zip[Symbol.dispose](),
    };
  } catch (error) {
    zip[Symbol.dispose]();
    throw error;
  }
}

/** Lists an inner archive. With `isOptional`, the messages may be elsewhere, so a damaged archive is not an error. */
const listInner = (zip: ZipReader, archive: SourceFile, isOptional: boolean): Promise<SourceFile[]> =>
  zip.listInner(archive).catch((error: unknown) => {
    if (isOptional && ConcordError.is(error)) return [archive];
    throw error;
  });

const sorted = (files: readonly SourceFile[]): SourceFile[] =>
  files.toSorted((a, b) => depthOf(a) - depthOf(b) || a.name.localeCompare(b.name, "en", { numeric: true }));

/** Chooses the files with the best known name that are nearest to the top. */
function knownDocuments(files: readonly SourceFile[]): SourceFile[] {
  const scores = files.map((file) => {
    const kind = DOCUMENTS.findIndex((pattern) => pattern.test(posix.basename(file.name)));
    return kind < 0 ? Infinity : depthOf(file) * DOCUMENTS.length + kind;
  });
  const best = scores.reduce((a, b) => Math.min(a, b), Infinity);
  const chosen = best === Infinity ? [] : sorted(files.filter((_, index) => scores[index] === best));
  // Messenger numbers its files from the newest to the oldest.
  return /message_\d+\.json$/.test(chosen[0]?.name ?? "") ? chosen.reverse() : chosen;
}

/** Counts WhatsApp's chats, whose names are translated, and finds the files that were sent in them. */
async function chatsOf(
  files: readonly SourceFile[],
  index: Index,
  archiveName: string,
): Promise<{ chats: number; attached: Set<SourceFile> }> {
  const found = { chats: 0, attached: new Set<SourceFile>() };
  if (files.filter((file) => isText(file) || isZip(file)).length < 2) return found;
  // A forwarded chat may mention the exported one too, so read the chat that is named like the archive first.
  const isMain = ({ name }: SourceFile): boolean =>
    ["_chat.txt", archiveName.normalize().replace(/\.zip$/i, ".txt")].includes(posix.basename(name));
  const texts = files.filter(({ name }) => /\.txt$/i.test(name));
  for (const file of texts.sort((a, b) => Number(isMain(b)) - Number(isMain(a)))) {
    const others = index.from(file);
    try {
      if (found.attached.has(file) || !isChat(await readHead(file))) continue;
      found.chats += 1;
      for await (const block of readBlocks(file)) {
        for (const name of entryOf(block, (each) => others.beside(each) !== undefined).names) {
          const other = others.beside(name);
          if (other !== undefined && other !== file && !isMain(other)) found.attached.add(other);
        }
      }
    } catch (error) {
      // If the file is a document, its import reports this.
      if (!ConcordError.is(error)) throw error;
    }
  }
  return found;
}

/** Normalizes a name, because repacking an archive can change its letter case, invisible marks and final dot. */
const looseName = (name: string): string =>
  name
    .normalize("NFKC")
    .replace(/\p{Cf}|\.$/gu, "")
    .toLowerCase();

/** The patterns of attachment ids in paths: a folder in our export, a ChatGPT file, and ChatGPT's image of one page. */
const IDS = [
  /(?<=^|\/)files\/[^/]+\//g,
  /(?<=^|\/)file[-_][a-z\d]+(?=[^/]*$)/gi,
  /(?<=^|\/)\w+#file_[^/-]+?(?=(?:-[^/]*|\.dat)?$)/g,
];

class Index {
  readonly #exact = new Map<string, SourceFile>();
  readonly #loose = new Map<string, SourceFile>();
  /** Our export and ChatGPT's refer to attachments by an id, with which their folder or name begins. */
  readonly #byId = new Map<string, SourceFile>();

  constructor(files: readonly SourceFile[]) {
    for (const file of files) {
      this.#exact.set(file.name, file);
      this.#loose.set(looseName(file.name), file);
      for (const id of IDS.flatMap((pattern) => file.name.match(pattern) ?? [])) this.#byId.set(id, file);
    }
  }

  from(document: SourceFile): Files {
    const folder = folderOf(document.name);
    const beside = (path: string): SourceFile | undefined =>
      this.#exact.get(folder + path.normalize()) ?? this.#loose.get(looseName(folder + path));
    // Messenger's paths begin at the top of its download, which may be anywhere in the archive.
    const byEnd = (path: string): SourceFile | undefined =>
      this.#exact.get(path) ?? beside(path.split("/").slice(-2).join("/"));
    return {
      isArchive: true,
      beside,
      attachment: (path) => Promise.resolve(beside(path) ?? this.#byId.get(path) ?? byEnd(path)),
    };
  }
}
