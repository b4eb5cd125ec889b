/**
 * Pairs the `nft` of each Debian release in the image with that of each release on the node: 1.0.6 (bookworm), 1.1.3
 * (trixie) and the newest (sid). No release has 1.0.2 or 1.0.9.
 */
import { expect, test } from "@jest/globals";
import { root } from "../../../../scripts/image/names.ts";
import { runOrThrow } from "../../../lab/host/run.ts";
import { releasePrograms } from "../../../lab/toolchain/debian-release.ts";

const RELEASES = ["bookworm", "trixie", "sid"] as const;
const PAIRS = RELEASES.flatMap((image) => RELEASES.map((node) => ({ image, node })));

test.each(PAIRS)(
  "$image in the image works beside $node on the node",
  async ({ image, node }) => {
    const inImage = await releasePrograms(image, ["nftables"], ["nft"]);
    const onNode = await releasePrograms(node, ["nftables"], ["nft"]);
    const agent = [process.execPath, `${root}/test/speaker/nftables/versions-agent.ts`, `${onNode}/nft`];
    const output = await runOrThrow(["unshare", "--net", "env", `PATH=${inImage}`, ...agent]);
    expect(JSON.parse(output)).toEqual({ failures: [], tables: "table ip node\n" });
  },
  600_000,
);
