// Package recording records what the plugin sends to the bridge while Orca runs a pipeline, and stores it as YAML.
//
// A recording has no IDs, times, addresses or credentials. It has each distinct request once, because the number of
// repetitions depends on timing.
package recording

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"go.yaml.in/yaml/v3"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const header = "# Recorded from a real Orca, Clouddriver and plugin. Do not edit; see ../README.md.\n"

// Scenario is a series of pipelines in one namespace.
type Scenario struct {
	Clouddriver string     `yaml:"clouddriver"`
	Orca        string     `yaml:"orca"`
	Namespace   string     `yaml:"namespace"`
	Pipelines   []Pipeline `yaml:"pipelines"`
}

// Pipeline has the requests of one execution. At most one of its stages may use a group.
type Pipeline struct {
	Name       string      `yaml:"name"`
	Operations []Operation `yaml:"operations"`
}

// Operation has the requests of one Clouddriver operation on a group, and the commands that followed it.
type Operation struct {
	// Name is the name of Clouddriver's class. It is empty for commands that precede the first operation on a group.
	Name          string    `yaml:"name,omitempty"`
	Group         string    `yaml:"group,omitempty"`
	PlanningReads []Execute `yaml:"planningReads,omitempty"`
	// Rollouts has the first request, and the first request after each wave's plan request.
	Rollouts []Rollout `yaml:"rollouts,omitempty"`
	// Polled reports that the plugin reported Orca's polls of the task.
	Polled bool `yaml:"polled,omitempty"`
	// Failed reports that the rollout ended with an error.
	Failed bool `yaml:"failed,omitempty"`
	// Commands are the Execute requests without a Planning.
	Commands []Execute `yaml:"commands,omitempty"`
}

// Command is a kubectl command.
type Command struct {
	Arguments []string `yaml:"arguments,flow"`
	Stdin     string   `yaml:"stdin,omitempty"`
}

// Execute is an Execute request and its response.
type Execute struct {
	// Account is empty for a planning read, and Member is empty for any other command.
	Account  string `yaml:"account,omitempty"`
	Member   string `yaml:"member,omitempty"`
	Command  `yaml:",inline"`
	Response Response `yaml:"response,flow"`
}

// Response has the parts of a response that are the same in every run.
type Response struct {
	Code        int32 `yaml:"code"`
	Shared      bool  `yaml:"shared,omitempty"`
	NeedsMember bool  `yaml:"needsMember,omitempty"`
	// Objects are the sorted names of the objects that a planning read returned.
	Objects []string `yaml:"objects,omitempty"`
}

// Rollout is a Rollout request.
type Rollout struct {
	PlannedWave uint32    `yaml:"plannedWave"`
	Commands    []Command `yaml:"commands,omitempty"`
	Plans       []Plan    `yaml:"plans,omitempty"`
}

// Plan is what the operation would do in one member, or in all members if Member is empty.
type Plan struct {
	Member   string   `yaml:"member,omitempty"`
	Commands []uint32 `yaml:"commands,flow"`
	Error    string   `yaml:"error,omitempty"`
}

// Pods maps placeholders, such as "<pod 1 of demo>", to the names of pods, which are different in every run.
type Pods map[string]string

// Summarize returns the Response for the frames of an Execute call. For a planning read, it adds the pods in the
// output to pods.
func Summarize(request *clouddriverv1.ExecuteRequest, frames []*clouddriverv1.ExecuteResponse, pods Pods,
) (Response, error) {
	var stdout []byte
	var exit *clouddriverv1.Exit
	for _, frame := range frames {
		stdout, exit = append(stdout, frame.GetStdout()...), frame.GetExit()
	}
	if exit == nil {
		return Response{}, fmt.Errorf("the response to %q has no exit code", request.GetArguments())
	}
	response := Response{Code: exit.GetCode(), Shared: exit.GetShared(), NeedsMember: exit.GetNeedsMember()}
	if request.GetPlanning() == nil || !bytes.HasPrefix(stdout, []byte("{")) {
		return response, nil
	}
	var output object
	if err := json.Unmarshal(stdout, &output); err != nil {
		return Response{}, fmt.Errorf("cannot parse the output of %q: %w", request.GetArguments(), err)
	}
	if output.Metadata.Name != "" {
		output.Items = []object{output}
	}
	for _, item := range output.Items {
		name := item.Metadata.Name
		switch {
		case item.Kind == "Pod":
			name = pods.placeholder(request.GetPlanning().GetMember(), name)
		case len(item.Metadata.OwnerReferences) > 0 || name == "kube-root-ca.crt":
			continue // Controllers create these, and Clouddriver ignores them.
		}
		response.Objects = append(response.Objects, item.Kind+" "+name)
	}
	slices.Sort(response.Objects)
	return response, nil
}

type object struct {
	Kind     string
	Metadata struct {
		Name            string
		OwnerReferences []struct{}
	}
	Items []object
}

// placeholder returns the placeholder of a member's pod, and assigns the next one to a new pod.
func (p Pods) placeholder(member, name string) string {
	for n := 1; ; n++ {
		placeholder := fmt.Sprintf("<pod %d of %s>", n, member)
		if p[placeholder] == "" || p[placeholder] == name {
			p[placeholder] = name
			return placeholder
		}
	}
}

// Load reads a scenario from a file.
func Load(path string) (*Scenario, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	decoder.KnownFields(true)
	s := &Scenario{}
	if err := decoder.Decode(s); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// Save writes the scenario to a file.
func (s *Scenario) Save(path string) error {
	content := bytes.NewBufferString(header)
	encoder := yaml.NewEncoder(content)
	encoder.SetIndent(2)
	if err := encoder.Encode(s); err != nil {
		return err
	}
	return os.WriteFile(path, content.Bytes(), 0o644)
}
