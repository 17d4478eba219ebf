package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// change is one write, as a watch or a response reports it.
type change struct {
	revision int64
	key      string
	deleted  bool
}

const changes = 1500

// checkWatch writes from four goroutines while a watch runs and the leader is killed. The watch must deliver every
// acknowledged write once, at its revision, and in order.
func checkWatch(ctx context.Context, c *cluster) error {
	started, err := c.Put(ctx, "watch/start", "")
	if err != nil {
		return err
	}
	from := started.Header.Revision
	seen := make(chan []change, 1)
	failed := make(chan error, 1)
	watching := clientv3.WithRequireLeader(ctx)
	go watch(watching, c, from, seen, failed)

	var reported sync.Map
	var writers sync.WaitGroup
	for writer := range 4 {
		writers.Go(func() { write(ctx, c, writer, &reported) })
	}
	if err := c.killOnce(ctx, func() bool { return acknowledged(&reported) > changes/10 }); err != nil {
		return err
	}
	writers.Wait()
	if err := retry(ctx, func() error { _, err := c.Put(ctx, "watch/end", ""); return err }); err != nil {
		return err
	}
	var all []change
	select {
	case all = <-seen:
	case err := <-failed:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the watch did not see the end: %w", ctx.Err())
	}
	return compareChanges(ctx, c, from, all, &reported)
}

func acknowledged(reported *sync.Map) int {
	count := 0
	reported.Range(func(_, _ any) bool {
		count++
		return true
	})
	return count
}

func write(ctx context.Context, c *cluster, writer int, reported *sync.Map) {
	for at := range changes / 4 {
		key := fmt.Sprintf("watch/%d/%d", writer, at%7)
		if at%5 == 4 {
			if deleted, err := c.Delete(ctx, key); err == nil && deleted.Deleted == 1 {
				reported.Store(deleted.Header.Revision, change{deleted.Header.Revision, key, true})
			}
			continue
		}
		if put, err := c.Put(ctx, key, fmt.Sprint(at)); err == nil {
			reported.Store(put.Header.Revision, change{put.Header.Revision, key, false})
		} else {
			time.Sleep(20 * time.Millisecond)
		}
	}
}

// watch collects all changes up to the end marker. A watch that is canceled for lack of a leader is resumed.
func watch(ctx context.Context, c *cluster, from int64, seen chan<- []change, failed chan<- error) {
	var all []change
	next := from + 1
	for {
		responses := c.Watch(ctx, "watch/", clientv3.WithPrefix(), clientv3.WithRev(next), clientv3.WithProgressNotify())
		for response := range responses {
			if err := response.Err(); err != nil {
				if err == rpctypes.ErrNoLeader && ctx.Err() == nil {
					break
				}
				failed <- err
				return
			}
			for _, event := range response.Events {
				all = append(all, change{event.Kv.ModRevision, string(event.Kv.Key), event.Type == clientv3.EventTypeDelete})
				next = event.Kv.ModRevision + 1
				if string(event.Kv.Key) == "watch/end" {
					seen <- all
					return
				}
			}
		}
		if ctx.Err() != nil {
			failed <- ctx.Err()
			return
		}
	}
}

func compareChanges(ctx context.Context, c *cluster, from int64, all []change, reported *sync.Map) error {
	at := make(map[int64]change, len(all))
	for position, each := range all {
		if position > 0 && each.revision <= all[position-1].revision {
			return fmt.Errorf("the change at %d arrived after the one at %d", each.revision, all[position-1].revision)
		}
		at[each.revision] = each
	}
	var wrong error
	reported.Range(func(_, value any) bool {
		want := value.(change)
		if at[want.revision] != want {
			wrong = fmt.Errorf("the response reported %+v, but the watch saw %+v", want, at[want.revision])
		}
		return wrong == nil
	})
	if wrong != nil {
		return wrong
	}
	// Watching the same history again must give the same changes.
	again := make(chan []change, 1)
	failed := make(chan error, 1)
	watch(ctx, c, from, again, failed)
	select {
	case replayed := <-again:
		if len(replayed) != len(all) {
			return fmt.Errorf("%d changes were seen, but %d in the replay", len(all), len(replayed))
		}
		for position := range all {
			if all[position] != replayed[position] {
				return fmt.Errorf("%+v was seen, but %+v in the replay", all[position], replayed[position])
			}
		}
	case err := <-failed:
		return err
	}
	fmt.Printf("   %d changes seen, %d of them acknowledged to their writers\n", len(all), acknowledged(reported))
	return nil
}
