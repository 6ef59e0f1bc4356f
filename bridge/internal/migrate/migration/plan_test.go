package migration

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/definitions"
)

// testKubeconfig returns a kubeconfig with the given user fields, or with an inline token if user is empty.
func testKubeconfig(user string) string {
	if user == "" {
		user = `"token":"s3cret-of-a-cluster"`
	}
	return `{"apiVersion":"v1","kind":"Config","current-context":"c","clusters":[{"name":"c","cluster":{"server":"https://10.0.0.1:6443"}}],` +
		`"users":[{"name":"u","user":{` + user + `}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`
}

// armoryDefinition returns an account as the Armory Scale Agent stores it, with extraKeys appended.
func armoryDefinition(content, extraKeys string) []byte {
	text, err := json.Marshal(content)
	if err != nil {
		panic(err)
	}
	return fmt.Appendf(nil, `{"type":"kubernetes","kubeconfigContents":%s%s}`, text, extraKeys)
}

func newArmoryAccount(name string, change ...func(*store.ArmoryAccount)) store.ArmoryAccount {
	o := store.ArmoryAccount{Name: name, IsDynamic: true, Status: "ACTIVE", Zone: "eu",
		Definition: armoryDefinition(testKubeconfig(""), ""), Agents: []string{"old-1", "old-2"}}
	for _, c := range change {
		c(&o)
	}
	return o
}

// newPlanInput returns a PlanInput in which the Armory account "a" is ready to migrate, modified by the given
// functions.
func newPlanInput(change ...func(*PlanInput)) PlanInput {
	f := PlanInput{Scope: Scope{Patterns: []string{"*"}}, ArmoryAccounts: []store.ArmoryAccount{newArmoryAccount("a")},
		DynamicAccounts: map[string]ExistingAccount{}, AgentByStaticAccount: map[string]string{},
		ReturnedAccounts: map[string]bool{}, WaveRecords: map[string]store.WaveAccount{},
		Agents: []store.Agent{{SessionID: "s", Name: "new", Zone: "eu", Placement: "zone eu",
			AccountPatterns: []string{"*"}}}}
	for _, c := range change {
		c(&f)
	}
	return f
}

func withArmoryAccount(change func(*store.ArmoryAccount)) func(*PlanInput) {
	return func(f *PlanInput) { change(&f.ArmoryAccounts[0]) }
}

// withExisting adds the dynamic account that a wave would create, modified by change if that is not nil.
func withExisting(state, source string, change func(*ExistingAccount)) func(*PlanInput) {
	return func(f *PlanInput) {
		d, _, err := definitions.Parse(f.ArmoryAccounts[0], "", nil)
		if err != nil {
			panic(err)
		}
		e := ExistingAccount{Row: store.DynamicAccount{Name: "a", State: state, Source: source,
			Definition: d.AgentConfigJSON, Revision: 7},
			Kubeconfig: d.Kubeconfig}
		if change != nil {
			change(&e)
		}
		f.DynamicAccounts["a"] = e
		f.FairleadAccountNames = append(f.FairleadAccountNames, "a")
	}
}

func TestPlan_Verdicts(t *testing.T) {
	pluginRunning := func(f *PlanInput) { f.ActiveArmoryTables = []string{"kubesvc_cache"} }
	prepareAgain := func(f *PlanInput) {
		f.Scope.PrepareOnly, f.WaveRecords["a"] = true, store.WaveAccount{WaveID: 3, Account: "a", PlannedAction: intentCreate, Revision: 7}
	}
	rotated := withArmoryAccount(func(o *store.ArmoryAccount) { o.Definition = armoryDefinition(testKubeconfig(`"token":"new"`), "") })
	encoded := func(user string) string {
		return jsonString(base64.StdEncoding.EncodeToString([]byte(testKubeconfig(user))))
	}
	for _, c := range []struct {
		name    string
		facts   PlanInput
		verdict StepStatus
		intent  string
		// wantText holds substrings, separated by |, that must occur in the step's Current, Target, Problem or Fix.
		wantText string
	}{
		{"a dynamic account", newPlanInput(), Ready, intentCreate,
			"dynamic, agent old-1 and 1 more, zone eu|dynamic, zone eu"},
		{"a definition in base64", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = []byte(base64.StdEncoding.EncodeToString(o.Definition))
		})), Ready, intentCreate, "dynamic, zone eu"},
		{"a gzipped definition in a base64 string", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			var packed bytes.Buffer
			w := gzip.NewWriter(&packed)
			_, _ = w.Write(o.Definition)
			_ = w.Close()
			o.Definition = []byte(`"` + base64.StdEncoding.EncodeToString(packed.Bytes()) + `"`)
		})), Ready, intentCreate, "dynamic, zone eu"},
		{"both a file and an inline kubeconfig", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition(testKubeconfig(""), `,"kubeconfigFile":"/opt/spinnaker/a"`)
		})), Ready, intentCreate, "dynamic, zone eu"},
		{"a base64-encoded kubeconfig", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition(base64.StdEncoding.EncodeToString([]byte(testKubeconfig(""))), "")
		})), Ready, intentCreate, ""},
		{"orphaned in Armory", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Status, o.Agents = "ORPHANED", nil
		})), Ready, intentCreate, "dynamic, ORPHANED"},
		{"failed in Armory", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Status = "FAILED"
		})), Ready, intentCreate, "FAILED"},
		{"a table without states", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Status, o.Zone = "", ""
		})), Ready, intentCreate, "dynamic, any zone"},
		{"inactive in Armory", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Status = "INACTIVE"
		})), Ready, intentStoreInactive, "stays INACTIVE"},
		{"deactivating in Armory, without Fairlead agents", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Status = "DEACTIVATING"
		}), func(f *PlanInput) { f.Agents = nil }), Ready, intentStoreInactive, ""},
		{"being deleted in Armory", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Status = "DELETE_FAILED"
		})), Blocked, "", "deleting the account"},
		{"an invalid name", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Name = "team/a"
		})), Blocked, "", "must not contain|under a different name"},
		{"no definition", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = nil
		})), Blocked, "", "is empty|fairlead account add a"},
		{"a malformed definition", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = []byte("s3cret!")
		})), Blocked, "", "not a JSON object"},
		{"a definition that is null", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = []byte("null")
		})), Blocked, "", "not a JSON object"},
		{"a file reference", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = []byte(`{"kubeconfigFile":"encryptedFile:k8s!s3cret"}`)
		})), Blocked, "", "kubeconfigFile"},
		{"a secret reference", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition("encrypted:vault!e:s3cret", "")
		})), Blocked, "", "references a secret"},
		{"a secret reference with a resolved copy", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = []byte(`{"kubeConfigFile":"encryptedFile:k8s!n:a!k:b","any":` + encoded("") + `}`)
		})), Ready, intentCreate, "dynamic, zone eu"},
		{"a secret reference with conflicting copies", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition("encrypted:k8s!n:a!k:b", `,"x":`+encoded("")+`,"y":`+encoded(`"token":"t"`))
		})), Blocked, "", "no copy|key b of Secret a as DIR/a"},
		{"a secret reference in kubeconfigAgent", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = []byte(`{"kubeconfigAgent":"encrypted:k8s!n:a!k:b","kubeconfigContents":` + encoded("") + `}`)
		})), Blocked, "", "kubeconfigAgent references a secret"},
		{"a secret reference with shell syntax", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition("encrypted:k8s!n:$(s3cret)!k:b", "")
		})), Blocked, "", "save that kubeconfig"},
		{"an exec command with a kubeconfig override", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition(testKubeconfig(`"exec":{"command":"aws"}`), "")
		}), func(f *PlanInput) {
			f.Scope.Kubeconfigs = map[string]string{"a": testKubeconfig("")}
		}), Ready, intentCreate, ""},
		{"an invalid kubeconfig override", newPlanInput(func(f *PlanInput) {
			f.Scope.Kubeconfigs = map[string]string{"a": testKubeconfig(`"exec":{"command":"aws"}`)}
		}), Blocked, "", "exec: |--kubeconfigs"},
		{"an exec command", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition(testKubeconfig(`"exec":{"command":"aws"}`), "")
		})), Blocked, "", "exec: "},
		{"a cloud command with its own access key", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition(testKubeconfig(`"exec":{"command":"aws","args":["eks","get-token","--cluster-name","c"],`+
				`"env":[{"name":"AWS_ACCESS_KEY_ID","value":"k"},{"name":"AWS_SECRET_ACCESS_KEY","value":"s3cret"}]}`), "")
		})), Ready, intentCreate, "dynamic, zone eu"},
		{"a cloud command for that cloud's API server", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition(strings.Replace(testKubeconfig(`"exec":{"command":"aws","args":["eks","get-token",`+
				`"--cluster-name","c"]}`), "10.0.0.1:6443", "a.gr7.eu-west-1.eks.amazonaws.com", 1), "")
		})), Ready, intentCreate, "dynamic, zone eu"},
		{"an API server that is not allowed", newPlanInput(func(f *PlanInput) {
			f.AllowedServers = []string{"https://*.example.com"}
		}), Blocked, "", "accounts.dynamic.servers"},
		{"an unknown key", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Definition = armoryDefinition(testKubeconfig(""), `,"futureKey":{"a":1}`)
		})), Ready, intentCreate, "dynamic, zone eu"},
		{"no Fairlead agent", newPlanInput(func(f *PlanInput) {
			f.Agents = nil
		}), Blocked, "", "no agent is connected|connect an agent"},
		{"no agent in the zone", newPlanInput(func(f *PlanInput) {
			f.Agents[0].Zone = "us"
		}), Blocked, "", `zone "eu"|--zone eu=NEW`},
		{"a renamed zone", newPlanInput(func(f *PlanInput) {
			f.Agents[0].Zone, f.Scope.ZoneRenames = "us", map[string]string{"eu": "us"}
		}), Ready, intentCreate, "dynamic, zone us"},
		{"a zone mapped to any zone", newPlanInput(func(f *PlanInput) {
			f.Agents[0].Zone, f.Scope.ZoneRenames = "us", map[string]string{"eu": ""}
		}), Ready, intentCreate, "any zone"},
		{"no authorized agent", newPlanInput(func(f *PlanInput) {
			f.Agents[0].AccountPatterns = []string{"b-*"}
		}), Blocked, "", "fairlead token create --accounts a"},
		{"a static account", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.IsDynamic, o.Definition = false, nil
		})), Blocked, "", "agent configuration|no Fairlead agent serves it yet|redeploy that agent"},
		{"a static account whose agent was migrated", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.IsDynamic = false
		}), func(f *PlanInput) {
			f.AgentByStaticAccount["a"] = "new"
		}), NoChange, "", "in the configuration of agent new"},
		{"dynamic in Armory and static in Fairlead", newPlanInput(func(f *PlanInput) {
			f.AgentByStaticAccount["a"] = "new"
		}), NoChange, "", "in the configuration of agent new"},
		{"the plugin runs", newPlanInput(pluginRunning), Blocked, "", "kubesvc_cache|--prepare"},
		{"the plugin has just been switched off", newPlanInput(pluginRunning, func(f *PlanInput) {
			f.Scope.ArmoryPluginOff = true
		}), Ready, intentCreate, ""},
		{"prepared while the plugin runs", newPlanInput(pluginRunning, func(f *PlanInput) {
			f.Scope.PrepareOnly = true
		}), Ready, intentCreate, "caching deferred"},
		{"inactive in Armory while the plugin runs", newPlanInput(pluginRunning, withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Status = "INACTIVE"
		})), Ready, intentStoreInactive, ""},
		{"a case conflict with a Fairlead account", newPlanInput(func(f *PlanInput) { f.FairleadAccountNames = []string{"A"} }), Blocked, "", `account "A"`},
		{"a case conflict with a Clouddriver account", newPlanInput(func(f *PlanInput) {
			f.Scope.ClouddriverAccountNames = []string{"A"}
		}), Blocked, "", `account "A"`},
		{"Clouddriver's configuration has it", newPlanInput(func(f *PlanInput) {
			f.Scope.ClouddriverAccountNames, f.CachedAccounts = []string{"a"}, []string{"a"}
		}), Ready, intentCreate, "in Clouddriver's configuration"},
		{"Clouddriver polls it", newPlanInput(func(f *PlanInput) {
			f.CachedAccounts = []string{"a"}
		}), Ready, intentCreate, "polled by Clouddriver"},
		{"released", newPlanInput(func(f *PlanInput) {
			f.ReturnedAccounts["a"] = true
		}), Blocked, "", "was moved back|fairlead account resume a"},
		{"already exists", newPlanInput(withExisting("ACTIVE", "api", nil)), NoChange, "",
			"already a dynamic account (ACTIVE)"},
		{"exists and is inactive", newPlanInput(withExisting("INACTIVE", "api", nil)), Ready, intentActivate,
			"activated"},
		{"inactive in both", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.Status = "INACTIVE"
		}), withExisting("INACTIVE", "api", nil)), NoChange, "", ""},
		{"exists with another kubeconfig", newPlanInput(withExisting("ACTIVE", "api", func(e *ExistingAccount) {
			e.Kubeconfig = []byte("other")
		})), Blocked, "", "different definition|fairlead account remove a --yes"},
		{"exists with other settings", newPlanInput(withExisting("ACTIVE", "scan", func(e *ExistingAccount) {
			e.Row.Definition = `{"namespaces":["x"]}`
		})), Blocked, "", "source: scan, state: ACTIVE"},
		{"exists and is being deleted", newPlanInput(withExisting("DELETING", "migration", nil)), Blocked, "",
			"wait for that to finish"},
		{"already migrated", newPlanInput(withExisting("ACTIVE", "migration", nil), func(f *PlanInput) {
			f.WaveRecords["a"] = store.WaveAccount{WaveID: 3, Account: "a", PlannedAction: intentCreate, Revision: 7}
		}), NoChange, "", "migrated in wave 3"},
		{"created by an interrupted wave", newPlanInput(withExisting("ACTIVE", "migration", nil), func(f *PlanInput) {
			f.WaveRecords["a"] = store.WaveAccount{WaveID: 3, Account: "a", PlannedAction: intentCreate}
		}), Ready, intentCreate, ""},
		{"created by a user after an interrupted wave", newPlanInput(withExisting("ACTIVE", "api", nil), func(f *PlanInput) {
			f.WaveRecords["a"] = store.WaveAccount{WaveID: 3, Account: "a", PlannedAction: intentCreate}
		}), NoChange, "", ""},
		{"prepared, and the plugin runs", newPlanInput(pluginRunning, withExisting("ACTIVE", "migration", nil),
			func(f *PlanInput) {
				f.WaveRecords["a"] = store.WaveAccount{WaveID: 3, Account: "a", PlannedAction: intentCreate, Revision: 7, CachingSuspended: true}
			}), Blocked, "", "is still running"},
		{"prepared, and the plugin is off", newPlanInput(withExisting("ACTIVE", "migration", nil), func(f *PlanInput) {
			f.WaveRecords["a"] = store.WaveAccount{WaveID: 3, Account: "a", PlannedAction: intentCreate, Revision: 7, CachingSuspended: true}
		}), Ready, intentStartCaching, "caching will start"},
		{"prepared again", newPlanInput(withExisting("ACTIVE", "migration", nil), func(f *PlanInput) {
			f.Scope.PrepareOnly, f.WaveRecords["a"] = true, store.WaveAccount{WaveID: 3, Account: "a", PlannedAction: intentCreate,
				Revision: 7, CachingSuspended: true}
		}), NoChange, "", "prepared"},
		{"prepared again, with a new kubeconfig in Armory", newPlanInput(withExisting("ACTIVE", "migration", nil), prepareAgain, rotated),
			Blocked, "", "kubeconfig has changed|--rollback --accounts a --yes"},
		{"prepared again, and changed in Fairlead", newPlanInput(withExisting("ACTIVE", "migration",
			func(e *ExistingAccount) {
				e.Row.Revision++
			}), prepareAgain, rotated), NoChange, "", ""},
		{"changed in Armory after the switch", newPlanInput(withExisting("ACTIVE", "migration", nil), prepareAgain,
			rotated, func(f *PlanInput) {
				f.Scope.PrepareOnly = false
			}), NoChange, "", "migrated in wave 3"},
		{"prepared again, and deleted in Armory", newPlanInput(withExisting("ACTIVE", "migration", nil), prepareAgain,
			func(f *PlanInput) {
				f.ArmoryAccounts = nil
			}), Blocked, "", "is not in kubesvc_accounts"},
		{"only in a file", newPlanInput(func(f *PlanInput) {
			f.ArmoryAccounts, f.Scope.Entries = nil, []AccountEntry{{File: "armory-agent.yml", Name: "a"}}
		}), Blocked, "", "in armory-agent.yml|redeploy that agent"},
		{"in a file, with its kubeconfig", newPlanInput(func(f *PlanInput) {
			f.ArmoryAccounts, f.Scope.Entries = nil,
				[]AccountEntry{{File: "armory-agent.yml", Name: "a", Zone: "eu",
					Definition: `{"name":"a","kubeconfigContents":` + jsonString(testKubeconfig("")) + `}`}}
		}), Ready, intentCreate, "dynamic, zone eu"},
		{"static in the table, and in a file with its kubeconfig", newPlanInput(withArmoryAccount(func(o *store.ArmoryAccount) {
			o.IsDynamic, o.Definition = false, nil
		}), func(f *PlanInput) {
			f.Scope.Entries = []AccountEntry{{File: "armory-agent.yml", Name: "a",
				Definition: `{"name":"a","kubeconfigContents":` + jsonString(testKubeconfig("")) + `}`}}
		}), Ready, intentCreate, "dynamic, zone eu"},
		{"in a file whose kubeconfig is missing", newPlanInput(func(f *PlanInput) {
			f.ArmoryAccounts, f.Scope.Entries = nil,
				[]AccountEntry{{File: "armory-agent.yml", Name: "a", Problem: "kubeconfigFile: no such file"}}
		}), Blocked, "", "no such file|--inline"},
	} {
		t.Run(c.name, func(t *testing.T) {
			steps := Plan(c.facts)
			if len(steps) != 1 {
				t.Fatalf("%d steps", len(steps))
			}
			s := steps[0]
			if s.Status != c.verdict || s.intent != c.intent && c.verdict == Ready {
				t.Errorf("%s %q, want %s %q: %+v", s.Status, s.intent, c.verdict, c.intent, s)
			}
			all := strings.Join([]string{s.CurrentState, s.TargetState, s.Problem, s.Fix}, "|")
			for _, part := range strings.Split(c.wantText, "|") {
				if !strings.Contains(all, part) {
					t.Errorf("no %q in %s", part, all)
				}
			}
			if strings.Contains(all, "s3cret") {
				t.Errorf("quotes a secret: %s", all)
			}
			if s.Status == Blocked && (s.Problem == "" || s.ProblemCode == "" || s.Fix == "" || s.TargetState != "") {
				t.Errorf("blocked step needs a problem, a fix and no target: %+v", s)
			}
			if s.Status == Ready && s.intent != intentStartCaching &&
				(s.definition.Name != s.Name || len(s.definition.Kubeconfig) == 0) {
				t.Errorf("nothing to store: %+v", s)
			}
		})
	}
}

func jsonString(s string) string {
	text, err := json.Marshal(s)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func TestPlan_FiltersAndSortsAccounts(t *testing.T) {
	f := newPlanInput(func(f *PlanInput) {
		f.ArmoryAccounts = []store.ArmoryAccount{newArmoryAccount("team-b-1"), newArmoryAccount("team-a-2"),
			newArmoryAccount("team-a-1"), newArmoryAccount("other")}
		f.Scope.Patterns = []string{"team-a-*", "team-b-1"}
		f.Scope.Entries = []AccountEntry{{File: "f", Name: "team-a-0"}, {File: "f", Name: "elsewhere"}}
	})
	var names []string
	for _, s := range Plan(f) {
		names = append(names, s.Name)
	}
	if diff := cmp.Diff([]string{"team-a-0", "team-a-1", "team-a-2", "team-b-1"}, names); diff != "" {
		t.Error(diff)
	}
}
