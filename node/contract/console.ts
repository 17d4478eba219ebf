import { type Static, Type } from "typebox";

/** `console/about.json`, which the page loads before sign-in. */
export const About = Type.Object({
  name: Type.String({ description: "Name of the cluster" }),
  label: Type.String({ description: "Value of --console-label; empty if it is not set" }),
  version: Type.String({ description: "Version of the responding member" }),
  features: Type.Array(Type.String(), { description: "Contains `audit` if the member can read its audit log" }),
  links: Type.Array(Type.Object({ name: Type.String(), url: Type.String() }), {
    description: "Value of --console-links",
  }),
  kubernetes: Type.Optional(
    Type.Object(
      { name: Type.String(), namespace: Type.String() },
      { description: "The ConcordCluster, if there is one" },
    ),
  ),
});
export type About = Readonly<Static<typeof About>>;
