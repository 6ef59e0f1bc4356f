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

// checkScalesLinearly fails the test if ten times the input takes far more than ten times the CPU time, because a slow
// step delays heartbeats. It measures CPU time, which a busy machine does not inflate. It uses the minimum of several
// runs, and adds runs while the ratio is too high.
func checkScalesLinearly(t *testing.T, size int, prepare func(size int) map[string]func()) {
	t.Helper()
	const minAttempts, maxAttempts, maxRatio = 3, 20, 40 // a quadratic step has a ratio of 100
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	small, large := make(map[string]time.Duration), make(map[string]time.Duration)
	var failures []string
	for attempt := 1; attempt <= minAttempts || len(failures) > 0 && attempt <= maxAttempts; attempt++ {
		measureMinCPUTime(t, small, prepare(size/10))
		measureMinCPUTime(t, large, prepare(size))
		failures = nil
		for name, cpuTime := range large {
			if cpuTime > maxRatio*max(small[name], 100*time.Microsecond) {
				failures = append(failures, fmt.Sprintf("%s takes %s at %d, %s at %d", name, small[name], size/10,
					cpuTime, size))
			}
		}
		runtime.GC()
	}
	for _, name := range failures {
		t.Error(name)
	}
}

// measureMinCPUTime runs each step and updates its minimum CPU time.
func measureMinCPUTime(t *testing.T, minTimes map[string]time.Duration, steps map[string]func()) {
	t.Helper()
	for name, step := range steps {
		before := processCPUTime(t)
		step()
		if cpuTime := processCPUTime(t) - before; minTimes[name] == 0 || cpuTime < minTimes[name] {
			minTimes[name] = cpuTime
		}
	}
}

// processCPUTime returns the CPU time that this process has used.
func processCPUTime(t *testing.T) time.Duration {
	t.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// referencesInLargestObject is how many references fit in an object of etcd's maximum size.
const referencesInLargestObject = 25_000

func TestPut_ScalesWithReferenceCount(t *testing.T) {
	pod := func(names int) map[string]any {
		owners := make([]any, names)
		for i := range owners {
			owners[i] = map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "name": fmt.Sprintf("x%d", i)}
		}
		object := newManifest(t, "v1", "Pod", "ns/p")
		object["metadata"].(map[string]any)["ownerReferences"] = owners
		return object
	}
	ingress := func(names int) map[string]any {
		paths := make([]any, names)
		for i := range paths {
			paths[i] = map[string]any{"backend": map[string]any{"serviceName": fmt.Sprintf("x%d", i)}}
		}
		object := newManifest(t, "networking.k8s.io/v1", "Ingress", "ns/i")
		object["spec"] = map[string]any{"rules": []any{map[string]any{"http": map[string]any{"paths": paths}}}}
		return object
	}
	checkScalesLinearly(t, referencesInLargestObject, func(names int) map[string]func() {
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

func TestPut_UpdateAddsNoEdges(t *testing.T) {
	inv := NewInventory("a", Options{})
	countEdges := func(status string) (count int) {
		mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p", ownedByWeb, `{"status":"`+status+`"}`))
		for e := inv.findRecord(Key{typePod, "ns", "p"}).outEdges; e != nil; e = e.nextOut {
			count++
		}
		return count
	}
	if before, after := countEdges("new"), countEdges("changed"); before == 0 || after != before {
		t.Errorf("got %d edges before the update and %d after it", before, after)
	}
}

func TestPut_ScalesWithSelectingServices(t *testing.T) {
	checkScalesLinearly(t, 5_000, func(services int) map[string]func() {
		inv := NewInventory("a", Options{})
		for i := range services {
			mustPut(t, inv, newManifest(t, "v1", "Service", fmt.Sprintf("ns/s%d", i), `{"spec":{"selector":{"app":"x"}}}`))
		}
		return map[string]func(){"a replica set that comes, is labelled anew and leaves them": func() {
			for _, labels := range []string{`{"app":"x"}`, `{"app":"x","tier":"back"}`, `{"app":"y"}`} {
				mustPut(t, inv, newManifest(t, "apps/v1", "ReplicaSet", "ns/x",
					`{"spec":{"template":{"metadata":{"labels":`+labels+`}}}}`))
			}
		}}
	})
}
