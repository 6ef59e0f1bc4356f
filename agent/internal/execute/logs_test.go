package execute

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// logs returns a step for kubectl logs. target is "POD" or "KIND/NAME".
func logs(target string, flags ...string) step {
	o := &linkv1.Logs{Name: target}
	if kind, name, ok := strings.Cut(target, "/"); ok {
		o.Kind, o.Name = kind, name
	}
	for _, f := range flags {
		name, value, _ := strings.Cut(f, "=")
		var number int64
		_, _ = fmt.Sscan(value, &number)
		switch name {
		case "-c":
			o.Container = value
		case "--all-containers":
			o.AllContainers = true
		case "--previous":
			o.Previous = true
		case "--timestamps":
			o.Timestamps = true
		case "--tail":
			o.TailLines = &number
		case "--since":
			o.SinceSeconds = number
		case "--limit-bytes":
			o.LimitBytes = number
		case "--since-time":
			o.SinceTime = value
		}
	}
	return step{plainText: true, arguments: append([]string{"logs", target}, flags...),
		op: func(ns string) *linkv1.Operation {
			return &linkv1.Operation{Operation: &linkv1.Operation_Logs{Logs: &linkv1.Logs{
				Kind: o.Kind, Namespace: ns, Name: o.Name, Container: o.Container, AllContainers: o.AllContainers,
				Previous: o.Previous, Timestamps: o.Timestamps,
				TailLines: o.TailLines, SinceSeconds: o.SinceSeconds, SinceTime: o.SinceTime, LimitBytes: o.LimitBytes,
			}}}
		}}
}

func topPods(pod, labels string, flags ...string) step {
	arguments := []string{"top", "po"}
	if pod != "" {
		arguments = append(arguments, pod)
	}
	if labels != "" {
		arguments = append(arguments, "-l="+labels)
	}
	containers := len(flags) > 0
	return step{plainText: true, arguments: append(arguments, flags...), op: func(ns string) *linkv1.Operation {
		return &linkv1.Operation{Operation: &linkv1.Operation_Top{Top: &linkv1.Top{Namespace: ns, Pod: pod,
			LabelSelector: labels, Containers: containers}}}
	}}
}

// podOnNode returns the manifest of a pod that is bound to node.
func podOnNode(node, name, annotations string, containers ...string) string {
	all := ""
	for _, c := range containers {
		all += fmt.Sprintf(`,{"name":%q,"image":"i"}`, c)
	}
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":%q,"annotations":{%s}},"spec":{"nodeName":%q,"initContainers":[],"containers":[%s]}}`, name, annotations, node, all[1:])
}

func jobOnNode(node, name string, pods int) string {
	return fmt.Sprintf(`{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":%q},"spec":{"parallelism":%d,"template":{"spec":{"restartPolicy":"Never","nodeName":%q,
"containers":[{"name":"main","image":"i"},{"name":"side","image":"i"}]}}}}`, name, pods, node)
}

func hasPods(count int) func(*testEnv, string) bool {
	return func(env *testEnv, ns string) bool {
		return strings.Count(env.kubectl(ns, "", "get", "pod", "-l=job-name", "-o=name").stdout, "\n") == count
	}
}

func TestLogs_MatchKubectl(t *testing.T) {
	env := newTestEnv(t)
	node := env.addNode()
	defaultContainer := `"kubectl.kubernetes.io/default-container":`
	job := jobOnNode(node, "job", 2)
	for i, s := range []step{
		create(podOnNode(node, "one", "", "main"), ""), create(podOnNode(node, "two", "", "main", "silent", "side"),
			""),
		create(podOnNode(node, "bad", "", "broken", "waiting"), ""),
		create(podOnNode(node, "chosen", defaultContainer+`"side"`, "main", "side"), ""),
		create(podOnNode(node, "wrong", defaultContainer+`"absent"`, "main", "side"), ""), create(pod("unscheduled"), ""),
		logs("one", "-c=main"), logs("one"), logs("pod/one"), logs("po/one", "-c=main"), logs("two", "-c=side"),
		logs("two", "-c=silent"), logs("two"), logs("chosen"), logs("wrong"),
		logs("one", "-c=absent"), logs("two", "-c=absent"), logs("missing"), logs("missing", "-c=main"),
		logs("one", "--all-containers"), logs("bad", "-c=broken"), logs("bad", "-c=waiting"),
		logs("one", "--tail=5"), logs("one", "--tail=0"), logs("one", "--since=90s"), logs("one", "--previous"),
		logs("one", "--timestamps"), logs("one", "--limit-bytes=7"), logs("one", "--since-time=2026-01-02T03:04:05Z"),
		logs("unscheduled"), create(job, ""),
		{plainText: true, precondition: hasPods(2), arguments: logs("job/job", "-c=main").arguments,
			op: logs("job/job", "-c=main").op},
		logs("job/job"), logs("Job.batch/job", "-c=side"), logs("job/job", "-c=absent"), logs("job/missing", "-c=main"),
		logs("nonsense/x"), create(configMap, ""), logs("cm/cm"), logs("deployment/missing"),
	} {
		env.compare(fmt.Sprintf("%d: %s", i+1, strings.Join(s.arguments, " ")), s)
	}
	// kubectl's container order is not deterministic, so compare with a fixed string.
	out := env.run(logs("two", "--all-containers").op(env.agentNS))
	if want := "main was asked for \"\"\nünïcode \x1b[31mred\x1b[0m\n<no> & line end" +
		"side was asked for \"\"\nünïcode \x1b[31mred\x1b[0m\n<no> & line end"; out.stdout != want || out.exitCode != 0 {
		t.Errorf("%q, %s", out.stdout, out.stderr)
	}
}

// liveHeapBytes returns the heap size without garbage, whose amount depends on when the collector last ran.
func liveHeapBytes() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse
}

// slowWriter consumes output slowly and records the peak heap size.
type slowWriter struct {
	bytes, writes, largest int
	peak                   uint64
}

func (s *slowWriter) Write(p []byte) (int, error) {
	s.bytes += len(p)
	s.largest = max(s.largest, len(p))
	if s.writes++; s.writes%200 == 0 {
		s.peak = max(s.peak, liveHeapBytes())
		time.Sleep(time.Millisecond)
	}
	return len(p), nil
}

func TestLogs_StreamWithBoundedMemory(t *testing.T) {
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, podOnNode(env.addNode(), "one", "", "big"), "create", "-f", "-")
	before := liveHeapBytes()
	writer := &slowWriter{}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if o := env.executor.Run(ctx, logs("one", "-c=big").op(env.agentNS), writer); len(o.GetFailures()) > 0 ||
		o.GetState() != linkv1.Outcome_STATE_DONE {
		t.Fatal(o)
	}
	if writer.bytes != bigLogBytes || writer.largest > logBufferSize {
		t.Errorf("%d bytes, the largest piece %d", writer.bytes, writer.largest)
	}
	grown := int64(writer.peak) - int64(before)
	t.Logf("memory grew by %d kB", grown>>10)
	if grown > 24<<20 {
		t.Errorf("memory grew by %d MB", grown>>20)
	}
}

func TestLogs_StopWhenCanceled(t *testing.T) {
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, podOnNode(env.addNode(), "one", "", "endless"), "create", "-f", "-")
	ctx, cancel := context.WithCancelCause(t.Context())
	started := make(chan struct{})
	done := make(chan *linkv1.Outcome)
	go func() {
		done <- env.executor.Run(ctx, logs("one", "-c=endless").op(env.agentNS), &signalingWriter{started: started})
	}()
	<-started
	cancel(errors.New("the caller went away"))
	select {
	case o := <-done:
		if o.GetState() != linkv1.Outcome_STATE_CANCELLED || o.GetReason() != "the caller went away" {
			t.Error(o)
		}
	case <-time.After(time.Minute):
		t.Fatal("the log stream did not stop")
	}
}

func TestLogs_StopWaitingForPodAtDeadline(t *testing.T) {
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, deployment("empty", "i", 0, ""), "create", "-f", "-")
	executor, watching := env.watchReportingExecutor()
	executor.podWaitTimeout = time.Hour
	ctx, expire := must.WithManualDeadline(t.Context())
	done := make(chan *linkv1.Outcome, 1)
	go func() { done <- executor.Run(ctx, logs("deployment/empty").op(env.agentNS), &slowWriter{}) }()
	must.Receive(t, time.Minute, "the watch for a pod", watching)
	expire()
	o := must.Receive(t, time.Minute, "the end of the operation", done)
	if o.GetState() != linkv1.Outcome_STATE_CANCELLED {
		t.Error(o)
	}
}

type signalingWriter struct{ started chan struct{} }

func (s *signalingWriter) Write(p []byte) (int, error) {
	if s.started != nil {
		close(s.started)
		s.started = nil
	}
	return len(p), nil
}

func TestTop_MatchesKubectl(t *testing.T) {
	env := newTestEnv(t)
	absent := []step{topPods("", "", "--containers"), topPods("web-1", "", "--containers")}
	for _, s := range absent {
		env.compare("without a metrics API "+strings.Join(s.arguments, " "), s)
	}
	env.installMetricsAPI(env.kubectlNS, env.agentNS)
	for i, s := range []step{
		topPods("", "", "--containers"), topPods("web-1", "", "--containers"), topPods("", ""), topPods("web-1", ""),
		topPods("missing", "", "--containers"), topPods("", "a=b", "--containers"),
		create(pod("fresh"), ""), topPods("", "app=pods", "--containers"), topPods("", "a b", "--containers"),
		topPods("missing", ""),
	} {
		env.compare(fmt.Sprintf("%d: %s", i+1, strings.Join(s.arguments, " ")), s)
	}
}

func TestLogs_RejectInvalidStartTime(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		op := logs("web", "--since-time=yesterday").op(f.newSampleNamespace())
		if outcome, _ := f.run(op); hasSucceeded(outcome) || len(f.requests) > 0 {
			t.Errorf("got %v after the requests %q", outcome, f.permissions())
		}
	})
}
