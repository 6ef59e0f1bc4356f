package robustness

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// scriptInterval is how often the load starts a script. It does not wait for results, so a fault never pauses it.
const scriptInterval = 350 * time.Millisecond

// outcome is the reported result of an operation.
type outcome string

const (
	succeeded  outcome = "succeeded"
	notStarted outcome = "not started"
	// rejected means that the result is a definite error, usually from the API server.
	rejected outcome = "rejected"
	unknown  outcome = "unknown"
)

// verb is a step of a script. Outside steps bypass Fairlead.
type verb string

const (
	create        verb = "create"
	apply         verb = "apply"
	applyRejected verb = "apply a rejected Secret"
	patch         verb = "patch"
	scale         verb = "scale"
	get           verb = "get"
	remove        verb = "delete"
	outsideEdit   verb = "outside edit"
	outsideDelete verb = "outside delete"
)

// script is the life of one resource. No other script uses its name, and it ends at the first operation that has not
// succeeded. Each write that the API server receives therefore belongs to the last operation that started before it.
type script struct {
	kind, account, name, application string
	steps                            []step
}

type step struct {
	verb  verb
	host  int
	delay time.Duration
	// variant selects the tier or the number of replicas.
	variant int
}

// operation is a step that went through Fairlead.
type operation struct {
	script *script
	step   step
	// version is the label that the resource must have after a success. It is empty after a delete.
	version string
	// mustSucceed is true if no fault can have affected the operation.
	mustSucceed        bool
	startedAt, endedAt time.Time
	outcome            outcome
	output, message    string
}

// verbsOf returns the steps that apply to an existing resource.
func verbsOf(kind string) []verb {
	common := []verb{apply, patch, get, remove, outsideEdit, outsideDelete}
	return append(common, map[string][]verb{deploymentKind: {scale}, secretKind: {applyRejected}}[kind]...)
}

func (h *history) newScript(number int, kind, account string) *script {
	// The prefix of a generated name must not be a prefix of another script's name.
	name := fmt.Sprintf("h%dr%dx", h.plan.seed, number)
	return &script{kind: kind, account: account, name: name, application: fmt.Sprint("shop", number%3)}
}

func (h *history) newRandomScript(random *rand.Rand, number int) *script {
	kind := pick(random, []string{serviceKind, serviceKind, serviceKind, deploymentKind, secretKind})
	s := h.newScript(number, kind, pick(random, accountNames()))
	add := func(v verb) {
		s.steps = append(s.steps, step{verb: v, host: random.IntN(bridgeCount), variant: random.IntN(3),
			delay: randomDuration(random, time.Second)})
	}
	if random.IntN(5) == 0 {
		add(create)
		return s
	}
	exists := false
	for range 2 + random.IntN(6) {
		next := apply
		if exists {
			next = pick(random, verbsOf(kind))
		}
		add(next)
		exists = next != remove && next != outsideDelete
	}
	return s
}

// startLoad runs random scripts, and makes the API server slow for many writes, so that a fault finds operations
// between their start and their result. After stop, no step starts, and awaitResults waits for the running ones.
func (h *history) startLoad(t *testing.T) (stop func() (awaitResults func())) {
	h.setDelaysWrites(true)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		random := rand.New(rand.NewPCG(h.plan.seed, 1))
		for number := 100; sleep(ctx, scriptInterval); number++ {
			s := h.newRandomScript(random, number)
			running.Go(func() { h.runScript(ctx, t, s, false) })
		}
	})
	running.Go(func() { h.editBusyServices(ctx, t) })
	t.Cleanup(running.Wait)
	return func() func() {
		cancel()
		h.setDelaysWrites(false)
		return running.Wait
	}
}

// editBusyServices keeps changes in flight to the cache, even while a fault blocks all operations.
func (h *history) editBusyServices(ctx context.Context, t *testing.T) {
	for n := 0; sleep(ctx, scriptInterval); n++ {
		for _, account := range accountNames() {
			s := &script{kind: serviceKind, account: account, name: fmt.Sprint(busyName, n%busyServices)}
			if err := h.changeOutside(ctx, s, outsideEdit, n); err != nil && ctx.Err() == nil {
				t.Errorf("edit %s: %v", s.name, err)
			}
		}
	}
}

func (i *install) setDelaysWrites(delays bool) {
	for _, api := range i.apis {
		api.delaysWrites.Store(delays)
	}
}

// runEveryStep runs each step on each kind in each account. Some resources stay deleted, and others are recreated.
func (h *history) runEveryStep(t *testing.T) {
	h.record("changes without faults")
	var running sync.WaitGroup
	number := 0
	for _, account := range accountNames() {
		for _, kind := range []string{serviceKind, deploymentKind, secretKind} {
			number++
			s := h.newScript(number, kind, account)
			last := map[string]verb{serviceKind: remove, deploymentKind: scale, secretKind: applyRejected}[kind]
			for n, v := range []verb{apply, remove, apply, outsideEdit, patch, get, last} {
				s.steps = append(s.steps, step{verb: v, host: (number + n) % bridgeCount, variant: 2})
			}
			running.Go(func() { h.runScript(t.Context(), t, s, true) })
		}
	}
	running.Wait()
}

// runScript starts no step after ctx is done, but waits for the result of a running step.
func (h *history) runScript(ctx context.Context, t *testing.T, s *script, mustSucceed bool) {
	version := ""
	for n, step := range s.steps {
		if !sleep(ctx, step.delay) {
			return
		}
		if step.verb == outsideEdit || step.verb == outsideDelete {
			if err := h.changeOutside(t.Context(), s, step.verb, n); err != nil && t.Context().Err() == nil {
				t.Errorf("%s of %s: %v", step.verb, s.name, err)
			}
			continue
		}

		switch step.verb {
		case create, apply, applyRejected, patch:
			version = fmt.Sprint(s.name, "-", n)
		case remove:
			version = ""
		default:
		}
		o := &operation{script: s, step: step, version: version, mustSucceed: mustSucceed}
		h.run(t, o)
		if o.outcome != succeeded {
			return
		}
	}
}

func (h *history) changeOutside(ctx context.Context, s *script, v verb, n int) error {
	resources := h.resources(s.kind, s.account)
	if v == outsideDelete {
		return resources.Delete(ctx, s.name, metav1.DeleteOptions{})
	}
	edit := fmt.Sprintf(`{"metadata":{"labels":{"edit":"e%d"}}}`, n)
	_, err := resources.Patch(ctx, s.name, types.MergePatchType, []byte(edit), metav1.PatchOptions{})
	return err
}

func (h *history) run(t *testing.T, o *operation) {
	stdin, arguments := o.command()
	ctx := must.Context(t, waitTimeout)
	o.startedAt = time.Now()
	o.outcome, o.output, o.message = runJob(ctx, h.hosts[o.step.host], o.script.account, stdin, arguments...)
	o.endedAt = time.Now()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		t.Errorf("%s of %s had no result within %s", o.step.verb, o.script.name, waitTimeout)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, o)
}

// command returns the input and the arguments that Clouddriver would give to kubectl.
func (o *operation) command() (stdin string, arguments []string) {
	s := o.script
	m := manifest{kind: s.kind, namespace: s.account, name: s.name, application: s.application, version: o.version,
		tier: fmt.Sprint("t", o.step.variant), generatesName: o.step.verb == create,
		isRejected: o.step.verb == applyRejected}
	switch o.step.verb {
	case create:
		return m.json(), []string{"create", "-o", "json", "-f", "-"}
	case patch:
		body := fmt.Sprintf(`{"metadata":{"labels":{"version":%q}}}`, o.version)
		return "", []string{"patch", s.kind, s.name, "--type", "merge", "--patch", body}
	case scale:
		return "", []string{"scale", s.kind + "/" + s.name, fmt.Sprint("--replicas=", o.step.variant)}
	case get:
		return "", []string{"-o", "json", "get", s.kind, s.name}
	case remove:
		return "", []string{"delete", s.kind + "/" + s.name, "--ignore-not-found=true"}
	default:
		return m.json(), []string{"apply", "-o", "json", "-f", "-"}
	}
}

var notStartedPattern = regexp.MustCompile(`nothing was changed|was not started`)

// unknownPattern matches Fairlead's advice for an unknown outcome, and kubectl's errors for a lost response.
var unknownPattern = regexp.MustCompile(
	`check the resource before you retry|Unable to connect to the server|(Post|Patch|Put|Delete) "http`)

// runJob runs a command through the plugin, and classifies its result as Clouddriver and its user would.
func runJob(ctx context.Context, host *testenv.REST, account, stdin string,
	arguments ...string) (result outcome, output, message string) {
	command := append([]string{"agent://" + account, "--namespace=" + account}, arguments...)
	job, err := host.RunJob(ctx, testenv.Job{Command: command, Stdin: stdin})
	if errors.Is(err, syscall.ECONNREFUSED) {
		return notStarted, "", err.Error()
	}
	if exception, ok := errors.AsType[*testenv.StatusError](err); ok {
		job.Error = exception.Error() // The plugin throws for an unstarted delete.
	} else if err != nil {
		return unknown, "", err.Error() // The host was killed.
	}

	output = fmt.Sprint(job.Output)
	switch {
	case job.Result == "SUCCESS":
		return succeeded, output, job.Error
	case job.Killed, notStartedPattern.MatchString(job.Error): // Clouddriver retries a killed command.
		return notStarted, output, job.Error
	case unknownPattern.MatchString(job.Error):
		return unknown, output, job.Error
	default:
		return rejected, output, job.Error
	}
}

// sleep reports whether d has passed before ctx was done.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
