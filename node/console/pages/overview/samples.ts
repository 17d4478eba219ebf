/** Code samples that write a first key. */

export const LANGUAGES = ["TypeScript", "Go", "Python", "curl"] as const;
export type Language = (typeof LANGUAGES)[number];

/** @param user - the current user, if auth is enabled */
export function samples(url: string, user: string | undefined): Record<Language, string> {
  const key = `${url}/api/v1/kv/greeting`;
  const signed = (text: string): string => (user === undefined ? "" : text);
  return {
    TypeScript: `import { connect } from "concord-kv/client";

const client = await connect({ endpoints: ["${url}"]${signed(', credentials: { tokenFile: "token" }')} });
await client.put("greeting", "Hello");
console.log((await client.read("greeting"))?.text());
await client.close();`,
    Go: `// import clientv3 "go.etcd.io/etcd/client/v3"
client, err := clientv3.New(clientv3.Config{Endpoints: []string{"${url}"}${signed(`, Username: ${JSON.stringify(user)}, Password: password`)}})
if err != nil {
	log.Fatal(err)
}
defer client.Close()
_, err = client.Put(context.Background(), "greeting", "Hello")`,
    Python: `import requests

http = requests.Session()${signed('\nhttp.headers["Authorization"] = "Bearer " + open("token").read().strip()')}
http.put("${key}", data="Hello").raise_for_status()
print(http.get("${key}").json()["valueText"])`,
    curl: `curl${signed(' -H "Authorization: Bearer $(cat token)"')} -X PUT -d Hello ${key}`,
  };
}
