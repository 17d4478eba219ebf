// The script tag's attributes are the widget's only settings.

const script = document.currentScript as HTMLScriptElement;

export const HUB_URL: string = new URL(".", script.src).href;
export const setting = (name: string): string | undefined => script.getAttribute(`data-${name}`) ?? undefined;

const TEXTS = {
  title: "Support",
  greeting: "Hello! How can we help you?",
  open: "Open the chat",
  close: "Close the chat",
  unread: "New messages: {}",
  older: "Show older messages",
  you: "You",
  message: "Message",
  send: "Send",
  attach: "Attach files",
  remove: "Remove {}",
  file: "File",
  location: "Show on a map",
  writing: "Writing…",
  interrupted: "This answer was interrupted and is incomplete.",
  sending: "Sending…",
  rejected: "This message could not be sent.",
  retry: "Try again",
  edit: "Edit",
  offline: "The chat is reconnecting. You can keep writing, and we will send your messages when it is back.",
  failed: "That could not be loaded. Please try again.",
  "attach-again": "Your files were not sent. Please attach them again.",
  "too-long": "Your message is too long. Please shorten it to {} characters.",
  "too-large": "That file is too large. Please choose one below {} MB.",
  "too-many": "You can send up to {} files at a time.",
};

/** Returns a UI text, or the site's override for it, with `{}` replaced by `value`. */
export const say = (name: keyof typeof TEXTS, value: string | number = ""): string =>
  (setting(`text-${name}`) ?? TEXTS[name]).replace("{}", () => String(value));
