package stagetest

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// This file is a fake of Clouddriver with the plugin.

type command = clouddriverv1.RolloutRequest_Command

const deployVerb = "Deploy"

// stage is a pipeline stage, which can run more than once.
type stage struct {
	// verb is the part of the name of Clouddriver's operation that identifies the stage, such as "Deploy".
	verb        string
	description string
	// plan returns the commands for a member, as Clouddriver's operation would.
	plan func(planner) ([]*command, error)
	// hasSharedPlan is true if plan reads nothing from a member.
	hasSharedPlan bool
	// selection is nil unless the stage has a dynamic target.
	selection *selection
	// execution is the ID of an earlier stage's pipeline execution. If it is empty, the stage starts a new one.
	execution string
}

// newFixedStage returns a stage that runs the same command in every member.
func newFixedStage(verb, description string, c *command) stage {
	plan := func(planner) ([]*command, error) { return []*command{c}, nil }
	return stage{verb: verb, description: description, plan: plan, hasSharedPlan: true}
}

func applyCommand(manifest string) *command {
	return &command{Arguments: strings.Fields("apply -o json -f -"), Stdin: []byte(manifest)}
}

func namespacedCommand(namespace, arguments string) *command {
	return &command{Arguments: strings.Fields("--namespace=" + namespace + " " + arguments)}
}

// planner is the context in which an operation is planned for one member.
type planner struct {
	env      Environment
	planning *clouddriverv1.Planning
	// target is the name of the member's dynamic target.
	target string
}

func (p planner) read(arguments string) ([]byte, error) {
	return p.env.Read(p.planning, p.command(arguments).GetArguments())
}

func (p planner) command(arguments string) *command {
	return namespacedCommand(p.env.Name(), arguments)
}

// memberPlan is the result of planning for one member.
type memberPlan struct {
	commands       []*command
	err            error
	isDisconnected bool
}

// task is one run of a stage.
type task struct {
	stage

	env     Environment
	request *clouddriverv1.RolloutRequest
	// disconnected is the account whose agent is disconnected, or "".
	disconnected string
	// beforeWave, if set, is called between two waves. It forces a plan for each member, because the bridge then waits
	// for new plans before each wave.
	beforeWave func(wave int)

	plans   map[string]memberPlan
	targets map[string]memberTarget
	// warnings has the warnings in the task log.
	warnings []string
}

func newTask(env Environment, st stage) *task {
	id := rand.Text()
	return &task{stage: st, env: env, plans: map[string]memberPlan{}, request: &clouddriverv1.RolloutRequest{
		Id: id, Task: id, Execution: cmp.Or(st.execution, id), Account: env.Name(), User: "pipeline",
		Application: application, Operation: "Kubernetes" + st.verb + "ManifestOperation",
	}}
}

// run returns the error with which the stage fails.
func (t *task) run() error {
	startedAt := time.Now()
	if t.selection != nil {
		if err := t.selectTarget(); err != nil {
			return err
		}
	}
	if t.hasSharedPlan && t.beforeWave == nil {
		t.planMember("")
	}

	for {
		t.request.AgeMs = uint64(time.Since(startedAt).Milliseconds())
		end := t.call()
		if end.GetResult() != nil {
			return resultError(end.GetResult())
		}

		request := end.GetPlan()
		if t.beforeWave != nil && request.GetWave() > 1 {
			t.beforeWave(int(request.GetWave()))
		}
		t.receiveTargets(request)
		t.request.PlannedWave = request.GetWave()
		for _, member := range request.GetMembers() {
			t.planMember(member)
		}
	}
}

// call sends the current plans, and returns the frame with the result or with a request for plans.
func (t *task) call() (end *clouddriverv1.RolloutResponse) {
	t.request.Plans = nil
	t.request.Commands = nil
	for _, member := range slices.Sorted(maps.Keys(t.plans)) {
		t.addPlan(member, t.plans[member])
	}

	for _, frame := range t.env.Rollout(t.request) {
		if frame.GetRecorded() {
			t.request.Recorded = true
		}
		if strings.HasPrefix(frame.GetLog(), "Warning: ") {
			t.warnings = append(t.warnings, frame.GetLog())
		}
		if frame.GetEnd() != nil { // A keep-alive frame can follow.
			end = frame
		}
	}
	if end == nil {
		panic("the response has neither a result nor a request for plans")
	}
	return end
}

func (t *task) addPlan(member string, p memberPlan) {
	plan := &clouddriverv1.RolloutRequest_Plan{Member: member, Disconnected: p.isDisconnected}
	if p.err != nil {
		plan.Error = p.err.Error()
		plan.TargetNotFound = errors.Is(p.err, errTargetNotFound)
	}
	for _, c := range p.commands {
		plan.Commands = append(plan.Commands, uint32(len(t.request.GetCommands())))
		t.request.Commands = append(t.request.Commands, withProvenance(c, t.request.GetExecution()))
	}
	t.request.Plans = append(t.request.Plans, plan)
}

// withProvenance returns a command whose manifest, if it has one, names the execution that deploys it.
func withProvenance(c *command, execution string) *command {
	const start = `"annotations":{`
	annotated := start + `"provenance.spinnaker.io/execution-id":"` + execution + `",`
	manifest := bytes.Replace(c.GetStdin(), []byte(start), []byte(annotated), 1)
	return &command{Arguments: c.GetArguments(), Stdin: manifest}
}

func (t *task) planner(member string) planner {
	planning := &clouddriverv1.Planning{Operation: t.request.GetOperation(), Member: member}
	return planner{env: t.env, planning: planning, target: t.targets[member].name}
}

func (t *task) planMember(member string) {
	if target := t.targets[member]; t.selection != nil && target.name == "" {
		t.plans[member] = memberPlan{err: target.err, isDisconnected: target.isDisconnected}
		return
	}
	commands, err := t.plan(t.planner(member))
	t.plans[member] = memberPlan{commands: commands, err: err, isDisconnected: err != nil && member == t.disconnected}
}

func resultError(result *clouddriverv1.RolloutResponse_Result) error {
	if result.GetError() != "" {
		return errors.New(result.GetError())
	}
	for _, output := range result.GetOutputs() {
		if output.GetCode() != 0 {
			return errors.New(string(output.GetStderr()))
		}
	}
	return nil
}
