// This program checks a history of the fault tests with Porcupine. It reads one call per line, uses only values and
// the clients' clock, never revisions, and prints the result for each key as JSON.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// An entry has an empty value if its key is absent.
type entry struct{ Key, Value string }

type call struct {
	StartedAt, EndedAt float64
	Operation          struct {
		entry
		Type      string
		Condition *entry
		Reads     []string
		Puts      []entry
	}
	Result struct {
		Type, Value string
		Succeeded   bool
		Rows        []entry
	}
}

// A step is a call in a uniform shape: it reads, evaluates its condition, and then writes.
type step struct {
	reads, writes []entry
	// The key of met has this value, and the key of unmet has another.
	met, unmet *entry
	// A delete with an unknown outcome may happen at any later time. The step only records that it was requested.
	mayDelete bool
}

// The state is that of one register, or of the keys t0 to t3, which transactions use together.
type state struct {
	values         [4]string
	pendingDeletes int
}

func locate(key string) (partition string, slot int) {
	if len(key) == 2 && key[0] == 't' {
		return "t0-t3", int(key[1] - '0')
	}
	return key, 0
}

func (s *state) has(e entry) bool {
	_, slot := locate(e.Key)
	return s.values[slot] == e.Value
}

// finds is like has, but a pending delete takes effect if the call depends on it.
func (s *state) finds(e entry) bool {
	_, slot := locate(e.Key)
	if e.Value == "" && s.values[slot] != "" && s.pendingDeletes > 0 {
		s.values[slot] = ""
		s.pendingDeletes--
	}
	return s.has(e)
}

var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(before, input, _ any) (bool, any) {
		s, next := before.(state), input.(step)
		if next.mayDelete {
			s.pendingDeletes++
		}
		for _, read := range next.reads {
			if !s.finds(read) {
				return false, s
			}
		}
		if next.met != nil && !s.finds(*next.met) || next.unmet != nil && s.has(*next.unmet) {
			return false, s
		}
		for _, write := range next.writes {
			_, slot := locate(write.Key)
			s.values[slot] = write.Value
		}
		return true, s
	},
}

// stepOf assumes that a write with an unknown outcome took effect.
func stepOf(c call) step {
	op, known := c.Operation, c.Result.Type == "ok"
	found := []entry{{op.Key, c.Result.Value}}
	switch {
	case op.Type == "put":
		return step{writes: []entry{op.entry}}
	case op.Type == "get":
		return step{reads: found}
	case op.Type == "delete" && known:
		return step{reads: found, writes: []entry{{Key: op.Key}}}
	case op.Type == "delete":
		return step{mayDelete: true}
	case known && !c.Result.Succeeded:
		return step{reads: c.Result.Rows, unmet: op.Condition}
	}
	return step{reads: c.Result.Rows, met: op.Condition, writes: op.Puts}
}

// partition groups the calls by key, and resolves unknown outcomes, which would make the search exponential. Values are
// unique, so a write whose value a call returned has happened by the end of that call. If no call returned its value,
// the history is linearizable with that write exactly if it is linearizable without it.
func partition(calls []call) map[string][]porcupine.Operation {
	seenAt := map[string]float64{}
	for _, c := range calls {
		for _, read := range append(c.Result.Rows, entry{Value: c.Result.Value}) {
			if at, seen := seenAt[read.Value]; !seen || c.EndedAt < at {
				seenAt[read.Value] = c.EndedAt
			}
		}
	}
	partitions := map[string][]porcupine.Operation{}
	for _, c := range calls {
		next, end := stepOf(c), c.EndedAt
		if next.mayDelete {
			end = c.StartedAt
		} else if c.Result.Type != "ok" {
			end = math.Inf(1)
			for _, write := range next.writes {
				if at, seen := seenAt[write.Value]; seen {
					end = min(end, max(at, c.StartedAt))
				}
			}
		}
		if !math.IsInf(end, 1) {
			name, _ := locate(append(c.Operation.Reads, c.Operation.Key)[0])
			operation := porcupine.Operation{Input: next, Call: int64(c.StartedAt * 1e6), Return: int64(end * 1e6)}
			partitions[name] = append(partitions[name], operation)
		}
	}
	return partitions
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("Usage: porcupine <history.jsonl> <time limit for each key>")
	}
	var calls []call
	for decoder := json.NewDecoder(bufio.NewReader(must(os.Open(os.Args[1])))); decoder.More(); {
		var c call
		must(0, decoder.Decode(&c))
		if c.Result.Type != "failed" && !slices.Contains([]string{"lock", "unlock"}, c.Operation.Type) {
			calls = append(calls, c)
		}
	}
	results := map[string]porcupine.CheckResult{}
	for name, operations := range partition(calls) {
		results[name] = porcupine.CheckOperationsTimeout(model, operations, must(time.ParseDuration(os.Args[2])))
	}
	fmt.Println(string(must(json.Marshal(results))))
}
