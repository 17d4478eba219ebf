import { MockWhatsApp } from "../../hub/channels/whatsapp-mock.ts";
import { type Visitor, visit } from "../scenes/tour.ts";
import { button, failEvents, field, hubWithService, SECRET, signInToHub } from "./hub.ts";
import { fillShop } from "./hub-shop.ts";
import { goTo, type Profile } from "./tabs.ts";

/** Calls `look` for every page of the hub's console, in both themes and at both widths. */
export async function tourHub(profile: Profile, look: Visitor): Promise<void> {
  await using whatsapp = await new MockWhatsApp().start();
  await using hub = await hubWithService();
  const page = await profile.tab(hub.url);
  const view = async (name: string, text: string): Promise<void> => {
    await page.getByText(text).first().waitFor();
    await visit(page, `hub-${name}`, look);
  };
  await view("sign-in", "Sign in to answer");
  await signInToHub(page, hub.token);

  await fillShop(hub, whatsapp, page);
  await goTo(page, "#/conversations");
  await view("people", "Ann Example");
  await page.getByRole("link", { name: "Ann Example" }).click();
  await page.getByRole("img", { name: "lamp.jpg" }).waitFor();
  await field(page, "Reply through shop").fill("Thank you, Ann. A new lamp leaves today.\nYou can keep the old one.");
  await view("inbox", "note.wav");
  await field(page, "Reply through shop").fill("/re");
  await view("suggestions", "You can return");
  await button(page, "Saved replies …").click();
  await view("saved-replies", "Your whole team shares");
  await button(page, "Edit returns").click();
  await view("saved-reply", "A short word");
  for (const name of ["Cancel", "Close"]) await button(page, name).click();
  await button(page, "Private note").click();
  // The note takes the focus in the next frame, and would get the words that are meant for the search.
  await field(page, "Private note").and(page.locator(":focus")).waitFor();
  await field(page, "Search").fill("lamp");
  await page.getByRole("link", { name: "arrived broken" }).last().click();
  await view("note", "Only your team sees");
  await page.setViewportSize({ width: 390, height: 844 });
  await page.getByRole("link", { name: "All people" }).click();
  await view("search", "Messages of all people");
  await field(page, "Search").fill("");
  await page.getByRole("link", { name: "Ann Example" }).filter({ hasText: "Waiting" }).click();
  await button(page, "Details").click();
  await view("details", "Linked histories");
  await button(page, "Details").click();
  await page.getByRole("link", { name: "Noor Haddad" }).click();
  await field(page, "Holder").selectOption("All held");
  await page.getByRole("link", { name: "Mei Lin Chen" }).waitFor({ state: "detached" });
  await button(page, "Take over").click();
  await view("web-chat", "Held by you");
  await page.getByRole("button", { name: /alerts/i }).click();
  await view("alerts", "Play a sound");
  await page.keyboard.press("Escape");
  await page.getByRole("link", { name: "Jonas Weber" }).click();
  // Until the page has switched, the file would go to the previous person's form.
  await field(page, "Reply through shop").waitFor();
  const animation = { name: "how-to.gif", mimeType: "image/gif", buffer: Buffer.from("GIF89a") };
  await page.locator("input[type=file]").setInputFiles(animation);
  await view("failure", "sent as a document");
  await button(page, "Send a template …").last().click();
  await page.getByLabel("Template", { exact: true }).selectOption("order_update (en_US)");
  await field(page, "{{1}}").fill("Jonas");
  await view("template", "Hi Jonas");
  await page.keyboard.press("Escape");
  await goTo(page, "#/activity");
  await view("overview", "Failures by reason");
  await goTo(page, "#/campaigns?failed=winter-sale");
  await view("campaigns", "sandbox:unreachable");

  await goTo(page, "#/sandbox");
  await button(page, "Send").click();
  await page.getByRole("article").waitFor();
  await button(page, "Send reply").click();
  await button(page, "Another day").click();
  await page.getByText("choice: 2").waitFor();
  await field(page, "Reply").fill("Which day suits you?");
  await field(page, "Buttons").fill("Thursday, Friday");
  await button(page, "Send reply").click();
  await field(page, "Reply").fill("Your parcel arrives on Friday.");
  await field(page, "Buttons").fill("");
  await field(page, "Message").focus();
  await view("sandbox", "Thursday");

  const upload = await hub.fetch("POST", "/v1/people/sandbox:ben/files?name=return-label.pdf", { body: "%PDF" });
  await hub.say("ben", { channelId: "1", senderName: "Ben", text: "The lamp is broken." });
  await hub.say("ben", { channelId: "1", text: "The lamp arrived broken. See https://example.org/17.", edited: true });
  const { id } = await hub.send("ben", { text: "Sorry! Here is your label.", files: [await upload.json()] });
  await hub.say("ben", { senderName: "Ben", reaction: "♥", replyTo: id });
  await hub.say("ben", { senderName: "Ben", location: { latitude: 59.91, longitude: 10.75, name: "Home" }, floor: 2 });
  const markdown =
    "We collect it **for free**:\n\n- Friday\n- Monday\n\n| Item | Refund |\n|---|---|\n| Lamp | 49.00 |";
  await hub.send("ben", { text: markdown, format: "markdown" });
  await hub.send("ben", { template: { name: "pickup_booked", language: "en", values: ["Friday"] } });
  await hub.call("POST", "/v1/people/sandbox:ben/messages", { conversation: "notes", text: "Second return" });
  await hub.send("unreachable", { text: "Your order has shipped." });
  await goTo(page, "#/conversations?person=sandbox:ben&conversation=sandbox");
  await view("conversation", "pickup_booked");

  await hub.call("PUT", "/v1/endpoints/app", { url: `${hub.serviceUrl}/events`, types: ["message.received"] });
  await failEvents(hub, ["cem"]);
  await goTo(page, "#/endpoints?failed=app");
  await view("endpoints", "invoice");

  await button(page, "Add endpoint").click();
  await field(page, "Name").fill("audit");
  await field(page, "URL").fill(`${hub.serviceUrl}/audit`);
  await page.keyboard.press("Enter");
  await view("secret", "whsec_");
  await button(page, "I have copied it").click();
  await page.getByRole("button", { name: "Dismiss" }).evaluateAll((all: HTMLElement[]) => all[0]?.click());

  hub.service.statusFor = () => 401;
  await hub.call("PUT", "/v1/accounts/sms", { type: "webhook", url: `${hub.serviceUrl}/sms`, secret: SECRET });
  await hub.call("POST", "/v1/messages", { account: "sms", to: "15550100", text: "Your code is 1234" });
  await goTo(page, "#/accounts?failed=sandbox");
  await page.getByText("Your order has shipped.").waitFor();
  await view("accounts", "Needs attention");
  await button(page, "Add account").click();
  await page.getByLabel("Type").selectOption("webhook");
  await view("add-account", "Optional settings");
  await page.keyboard.press("Escape");
  await hub.restartApi(() => view("disconnected", "Reconnecting"));
  await page.close();
}
