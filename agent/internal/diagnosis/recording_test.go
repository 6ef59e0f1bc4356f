package diagnosis

import (
	"compress/gzip"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// recordedChange is one line of a recording. See testdata/README.md.
type recordedChange struct {
	Time   time.Time
	Object json.RawMessage
}

func readRecording(t *testing.T, name string) (changes []recordedChange) {
	t.Helper()
	file, err := os.Open("testdata/" + name + ".jsonl.gz")
	must.NoError(t, err)
	defer file.Close()
	lines, err := gzip.NewReader(file)
	must.NoError(t, err)
	for decoder := json.NewDecoder(lines); decoder.More(); {
		var change recordedChange
		must.NoError(t, decoder.Decode(&change))
		changes = append(changes, change)
	}
	return changes
}

// replay reads a recorded workload twice a second, like a stage with the given fail-after limit. It returns "healthy",
// "waiting" or the message of the failure, and the second of that result. Seconds count from the workload's creation.
func replay(t *testing.T, name string, from, to int, limit time.Duration) (result string, second int) {
	t.Helper()
	changes := readRecording(t, name)
	start, objects := changes[0].Time, map[string]any{}
	for tick := 2 * from; tick <= 2*to; tick++ {
		now := start.Add(time.Duration(tick) * time.Second / 2)
		for ; len(changes) > 0 && !changes[0].Time.After(now); changes = changes[1:] {
			object, kind, err := scheme.Codecs.UniversalDeserializer().Decode(changes[0].Object, nil, nil)
			must.NoError(t, err)
			key := object.(metav1.Object).GetName()
			if key == name {
				key = "" // The workload is first, and its ReplicaSet is second.
			} else if kind.Kind == "ReplicaSet" {
				key = " " + key
			}
			objects[key] = object
		}
		// The agent subtracts one second from the API server's Date header.
		c := testCase{now: int(now.Unix()-at(0).Unix()) - 1}
		for _, key := range slices.Sorted(maps.Keys(objects)) {
			c.objects = append(c.objects, objects[key])
		}
		workload, err := runtime.DefaultUnstructuredConverter.ToUnstructured(c.objects[0])
		must.NoError(t, err)
		causes := c.causes(t)
		if len(causes) == 0 && health.Check(workload).State == health.Healthy {
			return "healthy", tick / 2
		}
		for _, cause := range causes {
			if limit > 0 && !cause.Transient && cause.AgeMs >= uint64(limit.Milliseconds()) {
				return cause.Message, tick / 2
			}
		}
	}
	return "waiting", to
}

func TestCauses_OfRecordedWorkloads(t *testing.T) {
	const (
		limit  = 30 * time.Second
		killed = " probe failed (HTTP GET"
	)
	for _, c := range []struct {
		name string
		// from is the second of the first read.
		from  int
		limit time.Duration
		// The result must contain want, and occur between the seconds earliest and latest.
		want             string
		earliest, latest int
	}{
		{"healthy-probe", 0, limit, "healthy", 3, 4},
		{"healthy", 0, limit, "healthy", 9, 11},
		{"restart-once", 0, time.Second, "healthy", 15, 20},
		{"slow-readiness", 0, limit, "healthy", 62, 64},
		{"job-retry-3", 0, time.Second, "healthy", 70, 90},
		{"job-on-failure", 0, time.Second, "healthy", 30, 70},

		{"exit-now", 0, 0, "waiting", 140, 140},
		{"crash-1s", 0, 0, "waiting", 140, 140},
		{"daemon-crash", 0, 0, "waiting", 140, 140},
		{"pod-crash", 0, 0, "waiting", 140, 140},
		{"sidecar-crash", 0, 0, "waiting", 140, 140},
		{"sts-minready", 0, 0, "waiting", 140, 140},
		// These workloads are healthy until their first exit, and never after it.
		{"crash-20s", 23, 0, "waiting", 200, 200},
		{"crash-probe", 11, 0, "waiting", 200, 200},
		{"liveness-only", 13, 0, "waiting", 200, 200},

		{"crash-1s", 0, limit, crashMessage, 32, 37},
		{"sidecar-crash", 0, limit, crashMessage, 33, 45},
		{"sts-minready", 0, limit, crashMessage, 35, 45},
		{"crash-probe", 11, 2 * limit, crashMessage, 69, 75},
		{"liveness-only", 13, limit, "liveness probe failed", 39, 44},
		{"startup-30s", 0, limit, "startup" + killed, 60, 68},
		{"startup-30s", 0, 5 * time.Minute, "startup" + killed, 330, 335},
		{"liveness-default", 0, limit, "liveness" + killed, 60, 65},
		{"liveness-default", 0, 5 * time.Minute, "liveness" + killed, 330, 335},
		// By this time, the kubelet drops the events of new kills.
		{"startup-30s", 440, limit, "startup" + killed, 440, 440},
		{"liveness-default", 440, limit, "liveness" + killed, 440, 440},
		{"never-ready", 0, limit, "add a startup probe", 120, 125},
		{"evicted", 0, limit, "evicted: Pod ephemeral local storage usage exceeds", 64, 68},
		{"tiny-limit", 0, limit, "no space left on device; check the memory limit", 30, 34},
		{"tiny-sandbox", 0, limit, "container init was OOM-killed; check the memory limit", 30, 37},
		{"evicted-volume", 90, limit, "evicted: the pod probably exceeded", 90, 90},
		{"host-path", 0, limit, "hostPath type check failed", 30, 34},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, second := replay(t, c.name, c.from, c.latest, c.limit)
			if !strings.Contains(got, c.want) || second < c.earliest {
				t.Errorf("got %q after %d s, want %q after %d to %d s", got, second, c.want, c.earliest, c.latest)
			}
		})
	}
}
