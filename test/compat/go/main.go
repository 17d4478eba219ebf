// Program compat uses etcd's own Go client to check that a cluster keeps etcd's guarantees while its leader is killed.
//
// Its argument lists the cluster's client URLs. It controls the test harness with lines on standard output: "HEALTHY"
// waits for a healthy cluster, "KILL" kills the leader, and "RESTART" does a rolling restart. It continues after the
// next line on standard input. It prints each check, and exits with status 1 on the first violation.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// timeout limits one check, and allows for a loaded machine.
const timeout = 120 * time.Second

// A lease is renewed after a third of leaseSeconds. The rest outlasts a pause of the machine and an election.
const leaseSeconds = 24

type check struct {
	name string
	run  func(ctx context.Context, c *cluster) error
}

var checks = []check{
	{"http2: responses reach a client with any header table size", checkHeaderTable},
	{"restart: no write fails during a rolling restart", checkRestart},
	{"keys: put, get, ranges, delete, compaction, errors by identity", checkKeys},
	{"txn: compares, branches, nesting", checkTxn},
	{"watch: every change once and in order, across a leader kill", checkWatch},
	{"lease: kept alive across a leader kill, and expires otherwise", checkLease},
	{"mutex: one holder at a time, across a leader kill", checkMutex},
	{"election: one leader at a time, across a leader kill", checkElection},
	{"stm: transfers keep the sum, across a leader kill", checkTransfers},
}

// cluster is a cluster whose leader can be killed.
type cluster struct {
	*clientv3.Client
	endpoints []string
	replies   *bufio.Scanner
}

func (c *cluster) request(what string) error {
	fmt.Println(what)
	if !c.replies.Scan() {
		return fmt.Errorf("the harness did not respond to %s", what)
	}
	return nil
}

// killOnce kills the leader as soon as the work to be disturbed has started.
func (c *cluster) killOnce(ctx context.Context, underWay func() bool) error {
	for !underWay() {
		if ctx.Err() != nil {
			return fmt.Errorf("the work did not start, so the leader was not killed: %w", ctx.Err())
		}
		time.Sleep(time.Millisecond)
	}
	return c.request("KILL")
}

// recovered waits until the cluster is healthy again, so that calls need no retries.
func (c *cluster) recovered() error {
	return c.request("HEALTHY")
}

func (c *cluster) connect() (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints:            c.endpoints,
		DialTimeout:          timeout,
		DialKeepAliveTime:    2 * time.Second,
		DialKeepAliveTimeout: 2 * time.Second,
		Logger:               zap.NewNop(),
	})
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: compat URL,URL,...")
		os.Exit(2)
	}
	c := &cluster{endpoints: strings.Split(os.Args[1], ","), replies: bufio.NewScanner(os.Stdin)}
	client, err := c.connect()
	if err != nil {
		fmt.Println("FAILED connect:", err)
		os.Exit(1)
	}
	defer client.Close()
	c.Client = client
	for _, each := range checks {
		if err := c.recovered(); err != nil {
			fmt.Println("FAILED", err)
			os.Exit(1)
		}
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		err := each.run(ctx, c)
		cancel()
		if err != nil {
			fmt.Printf("FAILED %s: %v\n", each.name, err)
			os.Exit(1)
		}
		fmt.Println("ok", each.name)
	}
}

// retry repeats a call until it succeeds, because a cluster rejects requests while it has no leader.
func retry(ctx context.Context, call func() error) error {
	for {
		err := call()
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
}
