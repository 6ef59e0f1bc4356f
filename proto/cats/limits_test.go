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
func checkScalesLinearly(t *testing.T, size int, prepare func(size int) map[string]func()) {
	t.Helper()
	const minAttempts, maxAttempts, maxRatio = 3, 20, 40 // a quadratic step takes a hundred times as much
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

// leastWork does each step, and keeps its processor time if that is the least yet.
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

// processorTime is what this process has used so far.
func processCPUTime(t *testing.T) time.Duration {
	t.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// An object of the largest size that etcd takes can name so many others.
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
