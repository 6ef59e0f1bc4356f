package decision

import (
	"testing"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestIsSameMember_AcceptsOnlyDefinedSettings(t *testing.T) {
	stored := DynamicAccount{Definition: `{"namespaces":["shop","shop"],"permissions":[{"read":[" Ops"]}]}`}
	before := &linkv1.Account{Dynamic: 1, Zone: "eu", Cluster: []string{"uid:a"}}
	defined := &linkv1.Account{Dynamic: 2, Zone: "eu", Cluster: []string{"uid:a"}, Namespaces: []string{"shop"},
		Permissions: map[string]*linkv1.Roles{"READ": {Roles: []string{"Ops"}}}}
	if !isSameMember(before, defined, stored) {
		t.Error("the settings of the definition were rejected")
	}
	if isSameMember(before, defined, DynamicAccount{}) {
		t.Error("a change without a definition was accepted")
	}

	for name, change := range map[string]func(*linkv1.Account){
		"zone":           func(d *linkv1.Account) { d.Zone = "us" },
		"cluster":        func(d *linkv1.Account) { d.Cluster = []string{"uid:b"} },
		"dynamic":        func(d *linkv1.Account) { d.Dynamic = 0 },
		"namespaces":     func(d *linkv1.Account) { d.Namespaces = nil },
		"omitNamespaces": func(d *linkv1.Account) { d.OmitNamespaces = []string{"shop"} },
		"kinds":          func(d *linkv1.Account) { d.Kinds = []string{"pod"} },
		"omitKinds":      func(d *linkv1.Account) { d.OmitKinds = []string{"pod"} },
		"namingStrategy": func(d *linkv1.Account) { d.NamingStrategy = "other" },
		"permissions":    func(d *linkv1.Account) { d.Permissions = nil },
	} {
		after := proto.CloneOf(defined)
		change(after)
		if isSameMember(before, after, stored) {
			t.Errorf("the agent's own change of %s was accepted", name)
		}
	}
}
