package group

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// command is a kubectl command line and its standard input.
type command struct{ args, stdin string }

func (c command) op() *linkv1.Operation {
	op, _, err := kubectl.Parse(strings.Fields(c.args), []byte(c.stdin))
	if err != nil {
		panic(err)
	}
	return op
}

func applyCommand(manifest string) command { return command{"apply -o json -f -", manifest} }

// inNamespace returns a command in the namespace "n".
func inNamespace(args string) command { return command{args: "-n n " + args} }

// workload returns a manifest in the namespace "n".
func workload(kind, name, image string) string {
	apiVersion := map[string]string{"Job": "batch/v1", "Pod": "v1"}[kind]
	if apiVersion == "" {
		apiVersion = "apps/v1"
	}
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q,"namespace":"n"},`+
		`"spec":{"replicas":2,"template":{"image":%q,"args":["a"]}}}`, apiVersion, kind, name, image)
}

func configMap(name, value string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q,"namespace":"n"},"data":{"a":%q}}`,
		name, value)
}

// versioned returns a manifest as Clouddriver names and annotates one of its versions.
func versioned(manifest, version string) string {
	o := fromJSON(manifest)
	metadata, name := o.NestedObject("metadata"), o.Ref().Name
	metadata["name"] = name + "-" + version
	metadata["annotations"] = map[string]any{
		"artifact.spinnaker.io/name": name, "artifact.spinnaker.io/version": version,
		"artifact.spinnaker.io/type": "kubernetes/" + kube.NormalizeKind(o.StringField("kind")),
	}
	return toJSON(o)
}

// webKey is the key of the Deployment that applyWeb applies.
const webKey = "deployment/n/web"

func applyWeb(image string) command { return applyCommand(workload("Deployment", "web", image)) }

func undoWeb() command { return inNamespace("rollout undo deployment/web") }

// appendArg is a JSON patch that shows how often it was applied.
func appendArg() command {
	return inNamespace(`patch deployment web --type json --patch ` +
		`[{"op":"add","path":"/spec/template/args/-","value":"x"}]`)
}

func recreate(kind, name, image string) []command {
	return []command{
		inNamespace("delete " + kind + "/" + name + " --ignore-not-found=true"),
		applyCommand(workload(kind, name, image)),
	}
}

// stage is one Clouddriver operation, as the plugin sends it.
type stage struct {
	id, group, operation, execution, application string
	// commands is the plan for all members, unless planFor is set.
	commands []command
	planFor  func(member string) ([]command, error)
	// dynamicTarget, if set, makes the stage run the commands of planForTarget on each member's target.
	dynamicTarget *clouddriverv1.RolloutRequest_DynamicTarget
	planForTarget func(manifestName string) []command
	// stableTimeoutMinutes is the stage's stableManifestTimeoutMinutes.
	stableTimeoutMinutes string
	// rolloutStrategy and checksDefaultNamespace are the fields of the request.
	rolloutStrategy        string
	checksDefaultNamespace bool
	// onFrame, if set, receives each frame.
	onFrame func(*clouddriverv1.RolloutResponse)

	mu       sync.Mutex
	started  time.Time
	recorded bool
	logs     []string
	// planRequests has the members of each request for plans.
	planRequests []string
	plans        map[string]stagePlan
	targets      map[string]*clouddriverv1.RolloutResponse_Target
}

// errTargetNotFound is a planning error for which the plugin sets Plan.TargetNotFound.
var errTargetNotFound = errors.New("no such ReplicaSet")

type stagePlan struct {
	commands       []command
	err            error
	isDisconnected bool
}

// newStage returns a stage for an operation such as "Deploy" or "UndoRollout".
func newStage(operation string, commands ...command) *stage {
	return &stage{
		id: rand.Text(), group: "shops", operation: "Kubernetes" + operation + "ManifestOperation", commands: commands,
		plans: map[string]stagePlan{},
	}
}

func deployStage(commands ...command) *stage { return newStage("Deploy", commands...) }

// inPipeline makes the stage part of a pipeline. execution has the form "execution:stage:task".
func (s *stage) inPipeline(execution string) *stage {
	s.execution = execution
	return s
}

func (s *stage) request(plannedWave uint32) *clouddriverv1.RolloutRequest {
	if s.started.IsZero() {
		s.started = time.Now()
	}
	if s.planFor == nil && s.dynamicTarget == nil {
		s.plans[""] = stagePlan{commands: s.commands}
	}
	m := &clouddriverv1.RolloutRequest{
		Id: s.id, Account: s.group, Operation: s.operation, Task: "task-" + s.id, Recorded: s.recorded,
		AgeMs: uint64(time.Since(s.started).Milliseconds()), PlannedWave: plannedWave, Execution: s.execution,
		DynamicTarget: s.dynamicTarget, StableManifestTimeoutMinutes: s.stableTimeoutMinutes,
		RolloutStrategy: s.rolloutStrategy, ChecksDefaultNamespace: s.checksDefaultNamespace,
	}
	for _, member := range slices.Sorted(maps.Keys(s.plans)) {
		p := &clouddriverv1.RolloutRequest_Plan{Member: member, Disconnected: s.plans[member].isDisconnected}
		if err := s.plans[member].err; err != nil {
			p.Error, p.TargetNotFound = err.Error(), errors.Is(err, errTargetNotFound)
		}
		for _, c := range s.plans[member].commands {
			p.Commands = append(p.Commands, uint32(len(m.GetCommands())))
			m.Commands = append(m.Commands,
				&clouddriverv1.RolloutRequest_Command{Arguments: strings.Fields(c.args), Stdin: []byte(c.stdin)})
		}
		m.Plans = append(m.Plans, p)
	}
	return m
}

// call runs the stage on one bridge and answers its requests for plans. After an error, it can be called again.
func (s *stage) call(ctx context.Context, g *Groups) (*clouddriverv1.RolloutResponse_Result, error) {
	ctx = call.WithCaller(ctx, call.Caller{User: "ada", Execution: s.execution, Application: s.application,
		Access: call.CallerOf(ctx).Access})
	for wave := uint32(0); ; {
		var last *clouddriverv1.RolloutResponse
		err := g.Rollout(ctx, s.request(wave), func(frame *clouddriverv1.RolloutResponse) {
			s.mu.Lock()
			defer s.mu.Unlock()
			last, s.recorded, s.logs = frame, s.recorded || frame.GetRecorded(), append(s.logs, frame.GetLog())
			if s.onFrame != nil {
				s.onFrame(frame)
			}
		})
		if err != nil {
			return nil, err
		}
		if last.GetResult() != nil {
			return last.GetResult(), nil
		}
		wave = last.GetPlan().GetWave()
		s.planRequests = append(s.planRequests, strings.Join(last.GetPlan().GetMembers(), " "))
		if last.GetPlan().GetTargets() != nil {
			s.targets, s.dynamicTarget.Resolution = last.GetPlan().GetTargets(), last.GetPlan().GetResolution()
		}
		for _, member := range last.GetPlan().GetMembers() {
			s.plans[member] = s.plan(member)
		}
	}
}

func (s *stage) plan(member string) stagePlan {
	switch target := s.targets[member]; {
	case s.dynamicTarget == nil:
		commands, err := s.planFor(member)
		return stagePlan{commands: commands, err: err}
	case target.GetError() != "":
		return stagePlan{err: errors.New(target.GetError()), isDisconnected: target.GetDisconnected()}
	case target.GetManifestName() != "":
		return stagePlan{commands: s.planForTarget(target.GetManifestName())}
	}
	return stagePlan{}
}

func (s *stage) log() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.logs, "\n")
}
