package migration

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/armory/definitions"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/shell"
)

// Verdict says what a wave has to do with an account.
type Verdict string

// The verdicts.
const (
	// Ready: the wave moves it.
	Ready Verdict = "ready"
	// Here: there is nothing to do, it was moved or has always been here.
	Here Verdict = "here"
	// Blocked: something has to be done first.
	Blocked Verdict = "blocked"
)

// What a wave does with an account. Taking back undoes just that.
const (
	// intentCreate stores it and gives it to agents; intentStore only stores it.
	intentCreate = "create"
	intentStore  = "store"
	// intentActivate gives one to agents that is stored here, and was given to nobody.
	intentActivate = "activate"
	// intentFinish lets the caching begin of one that was prepared. It is kept nowhere.
	intentFinish = "finish"
)

// Entry is an account of an agent's file, or what is to become of it.
type Entry struct {
	File, Name, Zone string
	// Definition as JSON, with its kubeconfig, where the account shall be given to agents; "": its agent brings it.
	Definition string
	// Problem says why it cannot be given to agents although that was asked for, Fix what to do.
	Problem, Fix string
	// Origin is what the account follows (store.Dynamic), where it is one that Clouddriver has.
	Origin string
}

// Scope is what somebody wants to move, and what only they know.
type Scope struct {
	// Patterns of accounts.
	Patterns []string
	// Entries are accounts of agents' files.
	Entries []Entry
	// Kubeconfigs, by account, are taken instead of those in kubesvc_accounts.
	Kubeconfigs map[string]string
	// Configured are the names of accounts in Clouddriver's own configuration.
	Configured []string
	// Zones gives zones of the Armory Scale Agent other names; "": none.
	Zones map[string]string
	// OldPluginOff: it is off, although its tables were written within the last ten minutes. Prepare: it may be on,
	// and caching waits until Finish.
	OldPluginOff, Prepare bool
	// Clouddriver: the accounts that it has by itself are moved, and not those of the Armory Scale Agent.
	Clouddriver bool
	// Maximum bounds how many one call moves; 0: all.
	Maximum int
}

// OfClouddriver is the first of the patterns of a wave that moves Clouddriver's own accounts.
const OfClouddriver = "of Clouddriver"

// label is by what a wave is found again: the same patterns may be asked of both products.
func (s Scope) label() []string {
	if s.Clouddriver {
		return append([]string{OfClouddriver}, s.Patterns...)
	}
	return s.Patterns
}

// Existing is a dynamic account that is here already, with its kubeconfig.
type Existing struct {
	Row        store.DynamicAccount
	Kubeconfig []byte
}

// Facts is everything that a plan follows from.
type Facts struct {
	Scope Scope
	Old   []store.ArmoryAccount
	// Running are tables that the Armory Scale Agent's plugin has just written.
	Running []string
	// Dynamic are the dynamic accounts of that name; Names all accounts that are known here, agents' own among them,
	// whose agents are Own.
	Dynamic map[string]Existing
	Own     map[string]string
	Names   []string
	// Groups are the names of all groups.
	Groups []string
	// Cached have rows in Clouddriver's cache.
	Cached []string
	// Released were handed back to Clouddriver.
	Released map[string]bool
	Held     map[string]store.WaveAccount
	Agents   []store.Agent
	// Servers that kubeconfigs may name.
	Servers []string
}

// Step is what becomes of one account.
type Step struct {
	Name string
	// Source is where it was found: kubesvc_accounts, or a file.
	Source string
	// Now and Becomes are in words.
	Now, Becomes string
	Zone         string
	Verdict      Verdict
	// Problem and Fix say why it is blocked, and what to do.
	Problem, Fix string
	Notes        []string
	// Secret has the kubeconfig that a blocked account lacks, if that is known.
	Secret *definitions.Secret

	intent     string
	definition dynamic.Definition
	origin     string
}

func (s Step) blocked(problem, fix string) Step {
	s.Verdict, s.Problem, s.Fix, s.Becomes = Blocked, problem, fix, ""
	return s
}

// Plan says what becomes of every account that the scope's patterns cover, by name.
func Plan(f Facts) []Step {
	entries := map[string]Entry{}
	for _, e := range f.Scope.Entries {
		entries[e.Name] = e
	}
	names := map[string]bool{}
	old := map[string]store.ArmoryAccount{}
	for _, o := range f.Old {
		old[o.Name] = o
		if !f.Scope.Clouddriver {
			names[o.Name] = true
		}
	}
	for name := range entries {
		names[name] = true
	}
	// Those that were prepared are to be finished, whatever has become of what they came from. Whoever prepares
	// again is told of those that the Armory Scale Agent has no more.
	for name, held := range f.Held {
		e, here := f.Dynamic[name]
		if here && !f.Scope.Clouddriver && (held.Prepared || f.Scope.Prepare && e.Row.Source == sourceMigration) {
			names[name] = true
		}
	}
	folded := map[string][]string{}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(names)), f.Names, f.Cached, f.Scope.Configured) {
		key := store.FoldName(name)
		if !slices.Contains(folded[key], name) {
			folded[key] = append(folded[key], name)
		}
	}
	var steps []Step
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !glob.MatchAny(f.Scope.Patterns, name) {
			continue
		}
		o, inTable := old[name]
		e, inFile := entries[name]
		s := f.begin(name, o, inTable, e, inFile)
		if others := slices.DeleteFunc(slices.Clone(folded[store.FoldName(name)]), func(other string) bool {
			return other == name
		}); len(others) > 0 {
			slices.Sort(others)
			steps = append(steps,
				s.blocked(fmt.Sprintf(
					"the name differs only in case from account %q, and Clouddriver's tables are case-insensitive",
					others[0]), "rename one of the two accounts first"))
			continue
		}
		steps = append(steps, f.step(s, o, inTable, e))
	}
	return steps
}

// begin says where an account is.
func (f Facts) begin(name string, old store.ArmoryAccount, inTable bool, e Entry, inFile bool) Step {
	s := Step{Name: name, Source: "kubesvc_accounts", Verdict: Ready}
	var now []string
	switch {
	case inTable:
		now = append(now, definitions.Describe(old))
		if old.SchemaMismatch != "" {
			s.Notes = append(s.Notes, "kubesvc_accounts "+old.SchemaMismatch)
		}
	case inFile:
		s.Source = e.File
		now = append(now, "in "+e.File)
	default:
		s.Source = fmt.Sprintf("wave %d", f.Held[name].Wave)
	}
	if slices.Contains(f.Scope.Configured, name) {
		now = append(now, "in Clouddriver's configuration")
		s.Notes = append(s.Notes,
			"Clouddriver's own definition of the account is inactive while an agent serves the account, and is reactivated by a rollback; keep it until the migration is final")
	} else if slices.Contains(f.Cached, name) && !slices.Contains(f.Names, name) {
		now = append(now, "polled by Clouddriver")
	}
	s.Now = strings.Join(now, "; ")
	return s
}

// step decides. old is only there where inTable says so.
func (f Facts) step(s Step, old store.ArmoryAccount, inTable bool, e Entry) Step {
	if problem := accounts.CheckName(s.Name); problem != "" {
		return s.blocked(problem,
			"add the account under a different name with \"fairlead account add\", and update references to it")
	}
	_, here := f.Dynamic[s.Name]
	if held, is := f.Held[s.Name]; is && held.Revision != 0 && here { // it may have been deleted since
		return f.moved(s, held, f.drift(held, old, inTable, e))
	}
	if agent, is := f.Own[s.Name]; is {
		s.Verdict, s.Becomes = Here, fmt.Sprintf("defined in the configuration of agent %s", agent)
		return s
	}
	if i := slices.IndexFunc(f.Groups, func(g string) bool { return strings.EqualFold(g, s.Name) }); i >= 0 && !here {
		return s.blocked(fmt.Sprintf("the name is already used by group %q", f.Groups[i]),
			"rename the account or the group")
	}
	s.origin = e.Origin
	switch {
	case f.Scope.Clouddriver && inTable:
		return s.blocked("the Armory Scale Agent also has this account, and its definition takes precedence over Clouddriver's",
			"run fairlead migrate armory --plan --accounts "+shell.Word(s.Name))
	case f.Released[s.Name]:
		return s.blocked("the account was released to the built-in Kubernetes provider",
			"run fairlead account resume "+shell.Word(s.Name))
	case inTable && definitions.IsDeleting(old.Status):
		return s.blocked("the Armory Scale Agent is deleting the account ("+old.Status+")",
			"to keep the account, add it with \"fairlead account add\"; otherwise no action is needed")
	case e.Problem != "":
		return s.blocked(e.Problem,
			cmp.Or(e.Fix, "correct the file, or omit --inline and migrate the account together with its agent"))
	case e.Definition == "" && (!inTable || !old.Dynamic):
		return s.blocked("the account is defined in an Armory agent's configuration, and no Fairlead agent serves it yet",
			fmt.Sprintf("redeploy that agent with the Fairlead image, its existing armory-agent.yml, and an enrollment token (fairlead token create --accounts %s), or pass --agent-config FILE --inline to assign the account to other agents", shell.Word(s.Name)))
	}
	return f.give(s, old, e)
}

// give has an account be given to agents, if it can be.
func (f Facts) give(s Step, old store.ArmoryAccount, e Entry) Step {
	var notes []string
	var err error
	if e.Definition != "" {
		s.definition, err = f.parse(e)
		s.Zone = cmp.Or(e.Zone, old.Zone)
	} else {
		s.definition, notes, err = definitions.Parse(old, f.Scope.Kubeconfigs[s.Name], f.Servers)
		s.Zone = old.Zone
	}
	s.Notes = append(s.Notes, notes...)
	if here, is := f.Dynamic[s.Name]; is && err != nil {
		s.Verdict, s.Becomes = Here, "already a dynamic account ("+here.Row.State+")" // somebody did what is said below
		return s
	}
	if err != nil {
		return f.unreadable(s, err, e.Definition == "" && mendable(old, f.Servers))
	}
	if other, is := f.Scope.Zones[s.Zone]; is && s.Zone != "" {
		s.Zone = other
	}
	s.definition.Zone = s.Zone
	s.intent, s.Becomes = intentCreate, "dynamic, any zone"
	if s.Zone != "" {
		s.Becomes = "dynamic, zone " + s.Zone
	}
	if definitions.IsInactive(old.Status) {
		s.intent = intentStore
		s.Becomes += ", stays INACTIVE"
	}
	if s = f.exists(s); s.Verdict != Ready {
		return s
	}
	if s.intent == intentStore {
		return s
	}
	if none := dynamic.CheckPlacement(s.Name, s.Zone, f.Agents); none != "" {
		fix := "connect an agent, then try again"
		if s.Zone != "" && dynamic.CheckPlacement(s.Name, "", f.Agents) == "" {
			fix = fmt.Sprintf("set zoneId: %s in the agent configuration, or rename the zone with --zone %[1]s=NEW (--zone %[1]s= allows any zone)", s.Zone)
		}
		return s.blocked(none, fix)
	}
	if f.Scope.Prepare {
		s.Becomes += ", caching deferred"
		return s
	}
	return f.alone(s)
}

// mendable tells whether an account lacks nothing but a kubeconfig that can be taken.
func mendable(old store.ArmoryAccount, servers []string) bool {
	_, _, err := definitions.Parse(old, store.KubeconfigPlaceholder(old.Name), servers)
	return err == nil
}

// unreadable blocks an account whose definition cannot be taken. Where another kubeconfig is enough it does not advise
// to add the account by hand, which would lose its permissions.
func (f Facts) unreadable(s Step, err error, kubeconfigHelps bool) Step {
	if !kubeconfigHelps {
		other := "migrate the agent together with its configuration"
		if f.Scope.Clouddriver {
			other = "define the account in an agent configuration"
		}
		return s.blocked(err.Error(), "run \"fairlead account add "+shell.Word(s.Name)+
			" --kubeconfig FILE\" with a kubeconfig that contains a token or a certificate, or "+other)
	}
	what := "a kubeconfig that contains a token or a certificate"
	if elsewhere, is := errors.AsType[*definitions.KubeconfigReferenceError](err); is {
		what = "that kubeconfig"
		if s.Secret = elsewhere.Secret(); s.Secret != nil {
			what = fmt.Sprintf("key %s of Secret %s", s.Secret.Key, s.Secret.Name)
		}
	}
	return s.blocked(err.Error(), fmt.Sprintf("save %s as DIR/%s and pass --kubeconfigs DIR", what, s.Name))
}

// parse reads the definition of an entry. Clouddriver's may have keys that only other releases of it know.
func (f Facts) parse(e Entry) (dynamic.Definition, error) {
	if f.Scope.Clouddriver {
		return dynamic.ParseStored([]byte(e.Definition), f.Servers)
	}
	return dynamic.Parse([]byte(e.Definition), f.Servers)
}

// alone blocks what would be cached twice.
func (f Facts) alone(s Step) Step {
	if len(f.Running) == 0 || f.Scope.OldPluginOff || f.Scope.Clouddriver {
		return s
	}
	return s.blocked("the Armory Scale Agent plugin is still running (it wrote to "+strings.Join(f.Running, ", ")+
		" in the last 10 minutes), so every resource would appear twice",
		"pass --prepare to migrate now and defer caching, or disable the Armory plugin (see docs/migrate-from-armory.md); if you just disabled it, pass --old-plugin-off")
}

// moved is an account that a wave has. After the switch of the plugins, what is here counts, and drift is only told.
func (f Facts) moved(s Step, held store.WaveAccount, drift string) Step {
	if drift != "" && f.Scope.Prepare {
		return s.blocked(fmt.Sprintf("migrated in wave %d, but %s", held.Wave, drift),
			"run \"fairlead migrate armory --rollback --accounts "+shell.Word(s.Name)+" --yes\", then prepare again")
	}
	if drift != "" {
		s.Notes = append(s.Notes, drift+"; Fairlead keeps the account as it was migrated")
	}
	s.Verdict, s.Becomes = Here, fmt.Sprintf("migrated in wave %d", held.Wave)
	switch {
	case held.Prepared && f.Scope.Prepare:
		s.Becomes += ", prepared"
	case held.Prepared:
		s.Verdict, s.intent = Ready, intentFinish
		s.Becomes += "; caching will start"
		return f.alone(s)
	}
	return s
}

// exists compares with a dynamic account of that name that is here already.
func (f Facts) exists(s Step) Step {
	here, is := f.Dynamic[s.Name]
	if !is {
		return s
	}
	if held, was := f.Held[s.Name]; was && held.Revision == 0 && held.Intent != intentActivate &&
		byWave(here.Row) {
		return s // a wave that was interrupted made it
	}
	if here.Row.Definition != s.definition.JSON || string(here.Kubeconfig) != string(s.definition.Kubeconfig) {
		return s.blocked(fmt.Sprintf("a dynamic account with this name already exists with a different definition (source: %s, state: %s)",
			here.Row.Source, here.Row.State),
			"if the existing account is correct, no action is needed; otherwise run \"fairlead account remove "+shell.Word(s.Name)+
				" --yes\", then try again")
	}
	if here.Row.State == string(dynamic.Inactive) && s.intent == intentCreate {
		s.intent, s.Becomes = intentActivate, "existing dynamic account, activated"
		return s
	}
	if !dynamic.State(here.Row.State).IsSettled() && here.Row.State != string(dynamic.Activating) &&
		here.Row.State != string(dynamic.ToMigrate) || here.Row.State == string(dynamic.DeleteFailed) {
		return s.blocked("a dynamic account with this name is being deactivated or removed ("+here.Row.State+")",
			"wait for that to finish, then try again")
	}
	s.Verdict, s.Becomes, s.intent = Here, "already a dynamic account ("+here.Row.State+")", ""
	return s
}
