import { editOnLoad } from "../../../support/mutant-hook.ts";

// A workload's process loads this first. With log segments of 256 KiB, a trace is not mostly the zeros that fill them.

editOnLoad({
  file: "node/storage/volume.ts",
  find: "SEGMENT_BYTES_MAX = 64 * MIB",
  replace: "SEGMENT_BYTES_MAX = MIB / 4",
});
// The first segment that other tests ask for would be larger than these.
delete process.env["_CONCORD_SMALL_LOG"];
