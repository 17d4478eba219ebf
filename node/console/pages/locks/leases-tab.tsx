import type { VNode } from "preact";
import { concord } from "../../cluster/commands.ts";
import { useLoad } from "../../../../common/console/requests/load.ts";
import { may } from "../../cluster/may.ts";
import { Command } from "../../../../common/console/parts/command.tsx";
import { Empty } from "../../../../common/console/parts/layout.tsx";
import { type Column, Pager, Table } from "../../../../common/console/parts/table.tsx";
import { linkWith, parameter } from "../../../../common/console/route.ts";
import { Loading } from "../../../../common/console/loading.tsx";
import { formatCount, formatInteger } from "../../../../common/console/text/numbers.ts";
import { duration } from "../../../../common/console/text/times.ts";
import { LeaseKeys, LeaseLink, LeaseStatusLabel, Renewal } from "./lease-parts.tsx";
import { type LeaseDetails, loadLease, loadLeases, POLL_MS } from "./queues.ts";
import { type OnRevoke, RevokeButton } from "./revoke.tsx";

export function LeasesTab({ onRevoke }: { onRevoke: OnRevoke }): VNode {
  const typed = parameter("id").trim().toLowerCase();
  // A lock's key contains the lease ID without leading zeros, so short IDs are padded.
  if (/^(?!0+$)[\da-f]{1,16}$/.test(typed)) return <OneLease id={typed.padStart(16, "0")} onRevoke={onRevoke} />;
  if (typed !== "")
    return (
      <Empty title="Invalid lease ID">
        <p>A lease ID has up to 16 hex digits, such as 7e7f3a91c0d2b455.</p>
      </Empty>
    );
  if (may("read", { prefix: "" })) return <AllLeases onRevoke={onRevoke} />;
  return (
    <Empty title="Find a lease by ID">
      <p>
        Listing all leases requires permission to read all keys. To view a lease whose keys you can read, enter its ID
        above, or follow its link from a lock.
      </p>
    </Empty>
  );
}

function OneLease({ id, onRevoke }: { id: string; onRevoke: OnRevoke }): VNode {
  const loaded = useLoad((signal) => loadLease(id, signal), [id], POLL_MS);
  return (
    <Loading loaded={loaded} what="the lease">
      {(lease) =>
        lease === null ? (
          <Empty title={`Lease ${id} not found`}>
            <p>It may have expired or been revoked, which also deletes its keys.</p>
          </Empty>
        ) : (
          <Leases leases={[lease]} onRevoke={onRevoke} />
        )
      }
    </Loading>
  );
}

function AllLeases({ onRevoke }: { onRevoke: OnRevoke }): VNode {
  const cursor = parameter("cursor");
  const loaded = useLoad((signal) => loadLeases(cursor, signal), [cursor], POLL_MS);
  return (
    <Loading loaded={loaded} what="the leases">
      {({ items, count, cursor: next }) =>
        count === 0 ? (
          <Empty title="No leases">
            <p>A lease expires unless it is renewed. When it expires, its keys are deleted.</p>
            <Command text={concord("lease grant 60")} />
          </Empty>
        ) : (
          <>
            <Leases leases={items} onRevoke={onRevoke} />
            <Pager
              first={cursor === "" ? undefined : linkWith({ cursor: undefined })}
              next={next && linkWith({ cursor: next })}
            >
              {`${items.length < count ? `${formatInteger(items.length)} of ` : ""}${formatCount(count, "lease")}, in no particular order.`}
            </Pager>
          </>
        )
      }
    </Loading>
  );
}

function Leases({ leases, onRevoke }: { leases: readonly LeaseDetails[]; onRevoke: OnRevoke }): VNode {
  const columns: Column<LeaseDetails>[] = [
    { name: "Lease", cell: ({ id }) => <LeaseLink id={id} /> },
    { name: "Time left", cell: (lease) => <LeaseStatusLabel lease={lease} /> },
    { name: "TTL", kind: "number", cell: (lease) => duration(1000 * lease.grantedTtlSeconds) },
    { name: "Granted or renewed", cell: (lease) => <Renewal lease={lease} /> },
    { name: "Keys", cell: ({ keys, keyCount }) => <LeaseKeys keys={keys} count={keyCount} /> },
    {
      name: "Actions",
      kind: "actions",
      cell: ({ id, keys }) => <RevokeButton keys={keys} onClick={() => onRevoke({ id })} />,
    },
  ];
  return (
    <div class="locks-leases">
      <Table label="Leases" columns={columns} rows={leases} idOf={({ id }) => id} />
    </div>
  );
}
