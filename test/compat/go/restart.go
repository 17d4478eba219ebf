package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const restartWriters = 8

// checkRestart writes continuously during a rolling restart, with no retries except the client's own. A renewed lease
// and a watch must survive it.
func checkRestart(ctx context.Context, c *cluster) error {
	lease, err := c.Grant(ctx, leaseSeconds)
	if err != nil {
		return err
	}
	keeping, stopKeeping := context.WithCancel(ctx)
	defer stopKeeping()
	renewals, err := c.KeepAlive(keeping, lease.ID)
	if err != nil {
		return err
	}
	go func() {
		for range renewals {
		}
	}()
	first, err := c.Put(ctx, "restart/kept", "", clientv3.WithLease(lease.ID))
	if err != nil {
		return err
	}
	watching, stopWatching := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer stopWatching()
	seen := c.Watch(watching, "restart/", clientv3.WithPrefix(), clientv3.WithRev(first.Header.Revision+1))

	var stopping atomic.Bool
	var written atomic.Int64
	failures := make(chan error, restartWriters)
	var writers sync.WaitGroup
	for writer := range restartWriters {
		writers.Go(func() {
			for sequence := 0; !stopping.Load(); sequence++ {
				if _, err := c.Put(ctx, fmt.Sprintf("restart/%d/%d", writer, sequence), ""); err != nil {
					failures <- fmt.Errorf("a put failed: %w", err)
					return
				}
				written.Add(1)
			}
		})
	}
	err = c.request("RESTART")
	stopping.Store(true)
	writers.Wait()
	close(failures)
	if err != nil {
		return err
	}
	for err := range failures {
		return err
	}
	reported := map[string]bool{}
	for int64(len(reported)) < written.Load() {
		response, ok := <-seen
		if !ok || response.Err() != nil {
			return fmt.Errorf("the watch ended: %w", response.Err())
		}
		for _, event := range response.Events {
			if key := string(event.Kv.Key); reported[key] {
				return fmt.Errorf("the watch delivered %s twice", key)
			} else {
				reported[key] = true
			}
		}
	}
	kept, err := c.Get(ctx, "restart/kept")
	if err == nil && kept.Count != 1 {
		err = fmt.Errorf("the lease expired although it was kept alive")
	}
	return err
}
