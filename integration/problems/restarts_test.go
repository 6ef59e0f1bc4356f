package problems

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
)

var duration = flag.Duration("duration", 5*time.Minute, "minimum duration of TestRollingRestarts_RaiseNoProblem")

const (
	pipelineInterval = 20 * time.Second
	restartInterval  = 25 * time.Second
	// replicaRolloutInterval is long, because a Clouddriver needs half a minute of CPU time to start.
	replicaRolloutInterval = 20 * time.Minute
	// sidecarExitTimeout is shorter than in the provided manifests, so that a bridge can also restart alone.
	sidecarExitTimeout   = 30 * time.Second
	statusTimeout        = 30 * time.Second
	readinessProbePeriod = 5 * time.Second
)

func TestRollingRestarts_RaiseNoProblem(t *testing.T) {
	r := &restarter{t: t, in: install(t, sidecarExitTimeout), replicas: []int{0, 1}, samplers: map[int]*sampler{}}
	defer r.stopSamplers()
	for _, n := range r.replicas {
		r.startSampler(n).isReady.Store(true)
	}
	stopPipelines := r.startPipelines()
	defer stopPipelines()

	var lastReplicaRollout time.Time
	for round, end := 0, time.Now().Add(*duration); time.Now().Before(end); round++ {
		for _, a := range r.in.agents {
			r.step("replacing the pod of "+a.name, a.rollOut)
		}
		n := r.replicas[round%len(r.replicas)]
		r.step(fmt.Sprint("restarting bridge-", n), func() { r.restartBridge(n) })
		if time.Since(lastReplicaRollout) > replicaRolloutInterval {
			lastReplicaRollout = time.Now()
			r.step("replacing the pods of Clouddriver", func() {
				for range r.replicas {
					r.replaceOldestReplica()
				}
			})
		}
	}
	// The last restart can still raise a problem.
	time.Sleep(detectionTimeout - restartInterval)
}

// restarter restarts the parts of an installation, and samples the status of every running bridge.
type restarter struct {
	t  *testing.T
	in *installation
	// replicas has the indexes of the ready Clouddrivers and their bridges, oldest first.
	replicas    []int
	samplers    map[int]*sampler
	sampleCount atomic.Int64
}

// sampler reads the status of one bridge process.
type sampler struct {
	// isReady is false while the bridge's pod is starting.
	isReady atomic.Bool
	stop    func()
}

func clock() string { return time.Now().Format(time.TimeOnly) }

func (r *restarter) step(description string, action func()) {
	r.t.Log(clock(), description)
	action()
	time.Sleep(restartInterval)
}

// repeat calls action with a pause after each call. The returned function waits for the current call.
func repeat(pause time.Duration, action func()) (stop func()) {
	var wg sync.WaitGroup
	stopped := make(chan struct{})
	wg.Go(func() {
		for {
			action()
			select {
			case <-stopped:
				return
			case <-time.After(pause):
			}
		}
	})
	return sync.OnceFunc(func() {
		close(stopped)
		wg.Wait()
	})
}

// startPipelines deploys to the group, and at the same time to each of its members in turn.
func (r *restarter) startPipelines() (stop func()) {
	var single, group int
	deploy := func(account string, count *int) {
		*count++
		if err := r.in.deploy(r.t.Context(), account, newDeployment("web-"+account)); err != nil {
			r.t.Error(clock(), "pipeline failed:", err)
		}
	}
	stopSingle := repeat(pipelineInterval, func() { deploy(r.in.agents[single%len(r.in.agents)].accountName, &single) })
	stopGroup := repeat(pipelineInterval, func() { deploy(mainGroup, &group) })
	return func() {
		stopSingle()
		stopGroup()
		r.t.Logf("ran %d pipelines for single accounts and %d for the group", single, group)
	}
}

func newDeployment(name string) object {
	labels := object{"app": name}
	return object{"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": object{"name": name, "namespace": "default"},
		"spec": object{"selector": object{"matchLabels": labels}, "template": object{
			"metadata": object{"labels": labels, "annotations": object{"release": rand.Text()}},
			"spec":     object{"containers": []object{{"name": "web", "image": "example.com/web:1"}}},
		}}}
}

// startSampler fails the test whenever a problem appears in the status of bridge n.
func (r *restarter) startSampler(n int) *sampler {
	s, bridge, previous := &sampler{}, r.in.env.Bridges[n], map[string]bool{}
	s.stop = repeat(pollInterval, func() {
		ctx, cancel := context.WithTimeout(r.t.Context(), statusTimeout)
		defer cancel()
		isStarting := !s.isReady.Load()
		findings, err := listProblems(ctx, bridge)
		if err != nil {
			if !isStarting {
				r.t.Errorf("%s bridge-%d: %v", clock(), n, err)
			}
			return
		}
		r.sampleCount.Add(1)
		current := map[string]bool{}
		for _, f := range findings {
			if isStarting && f.GetReasonCode() == string(reasoncode.NotReady) {
				continue
			}
			key := wording(f.GetText())
			if current[key] = true; !previous[key] {
				r.t.Errorf("%s false alarm on bridge-%d: %s", clock(), n, strings.TrimSpace(describe(f)))
			}
		}
		if len(previous) > 0 && len(current) == 0 {
			r.t.Logf("%s bridge-%d has no problems again", clock(), n)
		}
		previous = current
	})
	r.samplers[n] = s
	return s
}

func (r *restarter) stopSamplers() {
	for _, s := range r.samplers {
		s.stop()
	}
	r.t.Logf("read the status %d times", r.sampleCount.Load())
}

// restartBridge restarts only the bridge's container. Its pod receives no traffic until it is ready again.
func (r *restarter) restartBridge(n int) {
	r.samplers[n].stop()
	r.in.route(slices.DeleteFunc(slices.Clone(r.replicas), func(other int) bool { return other == n })...)
	must.NoError(r.t, syscall.Kill(r.in.env.Bridges[n].PID, syscall.SIGTERM))
	must.NoError(r.t, r.in.env.AwaitExit(must.Context(r.t, stepTimeout), "bridge", n))
	s := r.startSampler(n)
	must.NoError(r.t, r.in.env.Start(r.t.Context(), "bridge", n))
	r.finishStart(n, s)
	r.in.route(r.replicas...)
}

// finishStart waits until a pod is ready, and gives its bridge one period of the readiness probe to say so.
func (r *restarter) finishStart(n int, s *sampler) {
	await(r.t, stepTimeout, probe(r.in.env.Bridges[n].Admin+"/readyz"))
	await(r.t, stepTimeout, probe(r.in.env.Clouddrivers[n].URL+"/health"))
	time.Sleep(readinessProbePeriod)
	s.isReady.Store(true)
}

// replaceOldestReplica starts a new pod, waits until it is ready, and signals both containers of the old pod at once.
func (r *restarter) replaceOldestReplica() {
	ctx, env, old := r.t.Context(), r.in.env, r.replicas[0]
	n, err := env.AddReplica(ctx)
	must.NoError(r.t, err)
	r.finishStart(n, r.startSampler(n))
	r.t.Logf("%s the pod of bridge-%d is ready; stopping that of bridge-%d", clock(), n, old)
	r.replicas = append(r.replicas[1:], n)
	r.in.route(r.replicas...)
	r.samplers[old].stop()
	must.NoError(r.t, syscall.Kill(env.Bridges[old].PID, syscall.SIGTERM))
	must.NoError(r.t, syscall.Kill(env.Clouddrivers[old].PID, syscall.SIGTERM))
	for _, component := range []string{"clouddriver", "bridge"} {
		must.NoError(r.t, env.AwaitExit(must.Context(r.t, stepTimeout), component, old))
	}
}
