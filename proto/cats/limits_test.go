package cats

import (
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"syscall"
	"testing"
	"time"
)

// growsWithItsSize fails if the steps of a job that is ten times as large take far more than ten times the work:
// heartbeats wait for each. Work is the processor's time, of which a busy machine gives less but does not ask more; the
// least of some runs counts, and there are more of them while it looks like too much.
func growsWithItsSize(t *testing.T, size int, prepare func(size int) map[string]func()) {
	t.Helper()
	const tries, atMost, tooMuch = 3, 20, 40 // a quadratic step takes a hundred times as much
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	one, ten := make(map[string]time.Duration), make(map[string]time.Duration)
	var grown []string
	for try := 1; try <= tries || len(grown) > 0 && try <= atMost; try++ {
		leastWork(t, one, prepare(size/10))
		leastWork(t, ten, prepare(size))
		grown = nil
		for what, work := range ten {
			if work > tooMuch*max(one[what], 100*time.Microsecond) {
				grown = append(grown, fmt.Sprintf("%s takes %s at %d, %s at %d", what, one[what], size/10, work, size))
			}
		}
		runtime.GC()
	}
	for _, what := range grown {
		t.Error(what)
	}
}

// leastWork does each step, and keeps its processor time if that is the least yet.
func leastWork(t *testing.T, least map[string]time.Duration, steps map[string]func()) {
	t.Helper()
	for what, step := range steps {
		before := processorTime(t)
		step()
		if work := processorTime(t) - before; least[what] == 0 || work < least[what] {
			least[what] = work
		}
	}
}

// processorTime is what this process has used so far.
func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// An object of the largest size that etcd takes can name so many others.
const namedByOne = 25_000

func TestAnObjectThatNamesThousandsOfOthersHoldsNobodyUp(t *testing.T) {
	pod := func(names int) map[string]any {
		owners := make([]any, names)
		for i := range owners {
			owners[i] = map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "name": fmt.Sprintf("x%d", i)}
		}
		object := manifest(t, "v1", "Pod", "ns/p")
		object["metadata"].(map[string]any)["ownerReferences"] = owners
		return object
	}
	ingress := func(names int) map[string]any {
		paths := make([]any, names)
		for i := range paths {
			paths[i] = map[string]any{"backend": map[string]any{"serviceName": fmt.Sprintf("x%d", i)}}
		}
		object := manifest(t, "networking.k8s.io/v1", "Ingress", "ns/i")
		object["spec"] = map[string]any{"rules": []any{map[string]any{"http": map[string]any{"paths": paths}}}}
		return object
	}
	growsWithItsSize(t, namedByOne, func(names int) map[string]func() {
		steps := make(map[string]func())
		for kind, object := range map[string]map[string]any{"pod": pod(names), "ingress": ingress(names)} {
			steps["a "+kind+" that is new, changes and ends"] = func() {
				inv := NewInventory("a", Options{})
				for _, status := range []string{"new", "changed"} {
					object["status"] = status
					if changes, err := inv.Put(object); !errors.Is(err, ErrTooMany) || len(changes) == 0 {
						t.Errorf("%d changes, %v", len(changes), err)
					}
				}
				for typ, table := range inv.tables {
					if len(table.records) > maxReferences {
						t.Errorf("%d records of %s", len(table.records), typ)
					}
				}
				inv.Delete(Key{Type(kind), "ns", kind[:1]})
			}
		}
		return steps
	})
}

func TestAReplicaSetThatThousandsOfServicesSelectHoldsNobodyUp(t *testing.T) {
	growsWithItsSize(t, 5_000, func(services int) map[string]func() {
		inv := NewInventory("a", Options{})
		for i := range services {
			mustPut(t, inv, manifest(t, "v1", "Service", fmt.Sprintf("ns/s%d", i), `{"spec":{"selector":{"app":"x"}}}`))
		}
		return map[string]func(){"a replica set that comes, is labelled anew and leaves them": func() {
			for _, labels := range []string{`{"app":"x"}`, `{"app":"x","tier":"back"}`, `{"app":"y"}`} {
				mustPut(t, inv, manifest(t, "apps/v1", "ReplicaSet", "ns/x",
					`{"spec":{"template":{"metadata":{"labels":`+labels+`}}}}`))
			}
		}}
	})
}
