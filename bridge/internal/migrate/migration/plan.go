package migration

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/definitions"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// StepStatus is the result of planning one account: ready, unchanged or blocked.
type StepStatus string

// These are the statuses of a step.
const (
	// Ready means that the account can be migrated.
	Ready StepStatus = "ready"
	// NoChange means that the account was already migrated, or already belongs to Fairlead.
	NoChange StepStatus = "here"
	// Blocked means that a problem must be fixed first.
	Blocked StepStatus = "blocked"
)

// An intent is the action that a wave takes for an account. A rollback undoes exactly that action.
const (
	// intentCreate stores and activates the account. intentStoreInactive only stores it.
	intentCreate        = "create"
	intentStoreInactive = "store"
	// intentActivate activates an existing, inactive dynamic account.
	intentActivate = "activate"
	// intentReplace hands the account over to the waiting agents that have it in their configuration.
	intentReplace = "replace"
	// intentStartCaching starts caching for an account that was migrated with Scope.PrepareOnly. This intent is never
	// stored.
	intentStartCaching = "finish"
	// intentCompareOnly marks an account that the plugin switch moves, instead of a wave. It is never stored.
	intentCompareOnly = "compare"
)

// ExistingAccount is an existing dynamic account with its decrypted kubeconfig.
type ExistingAccount struct {
	Row        store.DynamicAccount
	Kubeconfig []byte
}

// PlanInput holds all inputs of a plan.
type PlanInput struct {
	Scope          Scope
	ArmoryAccounts []store.ArmoryAccount
	// ActiveArmoryTables lists the tables that the Armory plugin has written recently.
	ActiveArmoryTables []string
	// MayMissArmoryWrites is true if the Armory plugin can be running although ActiveArmoryTables is empty.
	MayMissArmoryWrites bool
	// IsPluginActive is true after Clouddriver has switched to the Fairlead plugin.
	IsPluginActive bool
	// DynamicAccounts holds the existing dynamic accounts that match the scope. AgentByStaticAccount maps the accounts
	// in agent configurations to their agents. FairleadAccountNames lists all of Fairlead's accounts.
	DynamicAccounts      map[string]ExistingAccount
	AgentByStaticAccount map[string]string
	FairleadAccountNames []string
	// CachedAccounts lists the accounts that have rows in Clouddriver's cache.
	CachedAccounts []string
	// ReturnedAccounts holds the accounts that were returned to Clouddriver's built-in provider.
	ReturnedAccounts map[string]bool
	WaveRecords      map[string]store.WaveAccount
	Agents           []store.Agent
	// WaitingAgents holds the agents that wait for a built-in account, by account.
	WaitingAgents map[string][]handover.Candidate
	// AllowedServers lists the API servers that kubeconfigs may use.
	AllowedServers []string
}

// Step is the plan for one account.
type Step struct {
	Name string
	// Source is where the account was found, such as kubesvc_accounts or a file.
	Source string
	// CurrentState and TargetState describe the account before and after the step, for display.
	CurrentState, TargetState string
	Zone                      string
	Status                    StepStatus
	// Problem explains why the step is blocked, and Fix explains how to resolve that.
	Problem, Fix string
	ProblemCode  reasoncode.Code
	Notes        []string
	// KubeconfigSecret identifies the Secret with the kubeconfig that a blocked account needs, if it is known.
	KubeconfigSecret *definitions.SecretKeyRef
	// Comparison is nil until Service.Compare has compared the account.
	Comparison *handover.Comparison

	intent     string
	candidates []handover.Candidate
	definition dynamic.Definition
	origin     string

	// These fields describe the account in the Armory Scale Agent.
	armoryAccount     store.ArmoryAccount
	agentSettings     string
	hasSameKubeconfig bool
}

func (s Step) markBlocked(code reasoncode.Code, problem, fix string) Step {
	s.Status, s.ProblemCode, s.Problem, s.Fix, s.TargetState = Blocked, code, problem, fix, ""
	return s
}

// Plan returns a step for every account that matches the scope's patterns, sorted by name.
func Plan(f PlanInput) []Step {
	entries := map[string]AccountEntry{}
	for _, e := range f.Scope.Entries {
		entries[e.Name] = e
	}
	names := map[string]bool{}
	armoryAccounts := map[string]store.ArmoryAccount{}
	for _, o := range f.ArmoryAccounts {
		armoryAccounts[o.Name] = o
		if !f.Scope.FromClouddriver {
			names[o.Name] = true
		}
	}
	for name := range entries {
		names[name] = true
	}
	// Include the accounts that an earlier call migrated with Scope.PrepareOnly, because their caching must start even
	// if their source is gone. If this call sets Scope.PrepareOnly, also include all accounts that were migrated from
	// the Armory Scale Agent. The plan then shows which of them the Armory Scale Agent no longer has.
	for name, record := range f.WaveRecords {
		e, exists := f.DynamicAccounts[name]
		if exists && !f.Scope.FromClouddriver && (record.CachingSuspended || f.Scope.PrepareOnly &&
			e.Row.Source == sourceMigration) {
			names[name] = true
		}
	}
	folded := map[string][]string{}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(names)), f.FairleadAccountNames, f.CachedAccounts,
		f.Scope.ClouddriverAccountNames) {
		key := store.FoldAccountName(name)
		if !slices.Contains(folded[key], name) {
			folded[key] = append(folded[key], name)
		}
	}
	var steps []Step
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !f.Scope.includes(name) {
			continue
		}
		o, inTable := armoryAccounts[name]
		e, inFile := entries[name]
		s := f.newStep(name, o, inTable, e, inFile)
		if others := slices.DeleteFunc(slices.Clone(folded[store.FoldAccountName(name)]), func(other string) bool {
			return other == name
		}); len(others) > 0 {
			slices.Sort(others)
			steps = append(steps,
				s.markBlocked(reasoncode.NameConflict, fmt.Sprintf(
					"the name differs only in case from account %q, and Clouddriver's tables are case-insensitive",
					others[0]), "rename one of the two accounts first"))
			continue
		}
		steps = append(steps, f.planAccount(s, o, inTable, e))
	}
	return steps
}

// newStep returns a step that describes the account's source and current state.
func (f PlanInput) newStep(name string, armoryAccount store.ArmoryAccount, inTable bool, e AccountEntry,
	inFile bool) Step {
	s := Step{Name: name, Source: "kubesvc_accounts", Status: Ready, armoryAccount: armoryAccount,
		agentSettings: e.Settings}
	var current []string
	switch {
	case inTable:
		current = append(current, definitions.SummarizeAccount(armoryAccount))
		if armoryAccount.SchemaMismatch != "" {
			s.Notes = append(s.Notes, "kubesvc_accounts "+armoryAccount.SchemaMismatch)
		}
	case inFile:
		s.Source = e.File
		current = append(current, "in "+e.File)
	default:
		s.Source = fmt.Sprintf("wave %d", f.WaveRecords[name].WaveID)
	}
	if slices.Contains(f.Scope.ClouddriverAccountNames, name) {
		current = append(current, "in Clouddriver's configuration")
		s.Notes = append(s.Notes,
			"Clouddriver's own definition of the account is inactive while an agent serves the account, and is reactivated by a rollback; keep it until the migration is final")
	} else if slices.Contains(f.CachedAccounts, name) && !slices.Contains(f.FairleadAccountNames, name) {
		current = append(current, "polled by Clouddriver")
	}
	s.CurrentState = strings.Join(current, "; ")
	return s
}

// planAccount decides what to do with an account. armoryAccount is valid only if inTable is true.
func (f PlanInput) planAccount(s Step, armoryAccount store.ArmoryAccount, inTable bool, e AccountEntry) Step {
	if problem := decision.CheckName(s.Name); problem != "" {
		return s.markBlocked(reasoncode.InvalidConfiguration, problem,
			"add the account under a different name with \"fairlead account add\", and update references to it")
	}
	if candidates := f.WaitingAgents[s.Name]; len(candidates) > 0 && !f.ReturnedAccounts[s.Name] {
		s.intent = intentReplace
		s.candidates = candidates
		s.TargetState = "agent " + candidates[0].Agent.Name
		return s
	}
	_, exists := f.DynamicAccounts[s.Name]
	// Check that the account still exists, because it may have been deleted after its wave migrated it.
	if record, ok := f.WaveRecords[s.Name]; ok && record.Revision != 0 && exists {
		return f.planMigratedAccount(s, record, f.describeDrift(record, armoryAccount, inTable, e))
	}
	if agent, ok := f.AgentByStaticAccount[s.Name]; ok {
		return f.planAgentAccount(s, agent)
	}
	s.origin = e.Origin
	switch {
	case f.Scope.FromClouddriver && inTable:
		return s.markBlocked(reasoncode.ServedByArmory,
			"the Armory Scale Agent also has this account, and its definition takes precedence over Clouddriver's",
			"run fairlead migrate armory --plan --accounts "+shell.Quote(s.Name))
	case f.ReturnedAccounts[s.Name]:
		return s.markBlocked(reasoncode.Released, "the account was moved back to the built-in provider",
			"run fairlead account resume "+shell.Quote(s.Name))
	case inTable && definitions.IsDeleting(armoryAccount.Status):
		return s.markBlocked(reasoncode.Terminating,
			"the Armory Scale Agent is deleting the account ("+armoryAccount.Status+")",
			"to keep the account, add it with \"fairlead account add\"; otherwise no action is needed")
	case e.Problem != "":
		return s.markBlocked(reasoncode.InvalidConfiguration, e.Problem,
			cmp.Or(e.Fix, "correct the file, or omit --inline and migrate the account together with its agent"))
	case e.Definition == "" && (!inTable || !armoryAccount.IsDynamic):
		return s.markBlocked(reasoncode.ServedByArmory,
			"the account is defined in an Armory agent's configuration, and no Fairlead agent serves it yet",
			fmt.Sprintf("redeploy that agent with the Fairlead image, its existing armory-agent.yml, and an enrollment token (fairlead token create --accounts %s), or pass --agent-config FILE --inline to assign the account to other agents", shell.Quote(s.Name)))
	}
	return f.planDynamicAccount(s, armoryAccount, e)
}

// planDynamicAccount plans the creation of a dynamic account, or blocks the step if that is not possible.
func (f PlanInput) planDynamicAccount(s Step, armoryAccount store.ArmoryAccount, e AccountEntry) Step {
	var notes []string
	var err error
	if e.Definition != "" {
		s.definition, err = f.parseEntry(e)
		s.Zone = cmp.Or(e.Zone, armoryAccount.Zone)
	} else {
		s.definition, notes, err = definitions.Parse(armoryAccount, f.Scope.Kubeconfigs[s.Name], f.AllowedServers)
		s.Zone = armoryAccount.Zone
	}
	s.Notes = append(s.Notes, notes...)
	if existing, ok := f.DynamicAccounts[s.Name]; ok && err != nil {
		// The user already added the account manually.
		s.Status, s.TargetState = NoChange, "already a dynamic account ("+existing.Row.State+")"
		return s
	}
	if err != nil {
		return f.blockInvalidDefinition(s, err, e.Definition == "" &&
			lacksOnlyKubeconfig(armoryAccount, f.AllowedServers))
	}
	if renamed, ok := f.Scope.ZoneRenames[s.Zone]; ok && s.Zone != "" {
		s.Zone = renamed
	}
	s.definition.Zone = s.Zone
	s.hasSameKubeconfig = f.keepsArmoryKubeconfig(s)
	s.intent, s.TargetState = intentCreate, "dynamic, any zone"
	if s.Zone != "" {
		s.TargetState = "dynamic, zone " + s.Zone
	}
	if definitions.IsInactive(armoryAccount.Status) {
		s.intent = intentStoreInactive
		s.TargetState += ", stays INACTIVE"
	}
	if s = f.planExistingAccount(s); s.Status != Ready {
		return s
	}
	if s.intent == intentStoreInactive {
		return s
	}
	if reason := dynamic.CheckPlacement(s.Name, s.Zone, f.Agents); reason != "" {
		if f.Scope.FromClouddriver {
			return s.markBlocked(reasoncode.NoEligibleAgent, "no connected agent can serve the account", joinFix)
		}
		fix := "connect an agent, then try again"
		if s.Zone != "" && dynamic.CheckPlacement(s.Name, "", f.Agents) == "" {
			fix = fmt.Sprintf("set zoneId: %s in the agent configuration, or rename the zone with --zone %[1]s=NEW (--zone %[1]s= allows any zone)", s.Zone)
		}
		return s.markBlocked(reasoncode.NoEligibleAgent, reason, fix)
	}
	if f.Scope.PrepareOnly {
		s.TargetState += ", caching deferred"
		return s
	}
	return f.blockIfArmoryActive(s)
}

// lacksOnlyKubeconfig reports whether an account's definition would be valid with a usable kubeconfig.
func lacksOnlyKubeconfig(armoryAccount store.ArmoryAccount, servers []string) bool {
	_, _, err := definitions.Parse(armoryAccount, store.KubeconfigPlaceholder(armoryAccount.Name), servers)
	return err == nil
}

// blockInvalidDefinition blocks an account whose definition cannot be parsed. If kubeconfigHelps is true, the suggested
// fix is to supply a kubeconfig, because adding the account manually would lose its permissions.
func (f PlanInput) blockInvalidDefinition(s Step, err error, kubeconfigHelps bool) Step {
	if !kubeconfigHelps {
		if f.Scope.FromClouddriver {
			return s.markBlocked(reasoncode.InvalidConfiguration,
				"no agent is waiting for the account, and it cannot move with its own credentials: "+err.Error(), joinFix)
		}
		return s.markBlocked(reasoncode.InvalidConfiguration,
			err.Error(), "run \"fairlead account add "+shell.Quote(s.Name)+
				" --kubeconfig FILE\" with a kubeconfig that contains a token or a certificate, or "+
				"migrate the agent together with its configuration")
	}
	needed := "a kubeconfig that contains a token or a certificate"
	if refErr, ok := errors.AsType[*definitions.KubeconfigReferenceError](err); ok {
		needed = "that kubeconfig"
		if s.KubeconfigSecret = refErr.Secret(); s.KubeconfigSecret != nil {
			needed = fmt.Sprintf("key %s of Secret %s", s.KubeconfigSecret.Key, s.KubeconfigSecret.Name)
		}
	}
	return s.markBlocked(reasoncode.CredentialsUnavailable,
		err.Error(), fmt.Sprintf("save %s as DIR/%s and pass --kubeconfigs DIR", needed, s.Name))
}

// parseEntry parses the definition of an entry. It tolerates unknown keys in Clouddriver's definitions, because the
// keys vary between Clouddriver releases.
func (f PlanInput) parseEntry(e AccountEntry) (dynamic.Definition, error) {
	if f.Scope.FromClouddriver {
		return dynamic.ParseStored([]byte(e.Definition), f.AllowedServers)
	}
	return dynamic.Parse([]byte(e.Definition), f.AllowedServers)
}

// blockIfArmoryActive blocks the step if the Armory plugin is running, because the account would be cached twice.
func (f PlanInput) blockIfArmoryActive(s Step) Step {
	if f.Scope.ArmoryPluginOff || f.Scope.FromClouddriver {
		return s
	}
	var problem string
	switch {
	case len(f.ActiveArmoryTables) > 0:
		problem = "the Armory Scale Agent plugin is still running (it wrote to " +
			strings.Join(f.ActiveArmoryTables, ", ") + " in the last 10 minutes)"
	case f.MayMissArmoryWrites:
		problem = "assuming that the Armory Scale Agent plugin is still running (the Fairlead plugin has not " +
			"connected, and PostgreSQL does not record when a table was written)"
	default:
		return s
	}
	return s.markBlocked(reasoncode.ServedByArmory, problem+", so every resource would appear twice",
		"pass --prepare to migrate now and defer caching, or disable the Armory plugin (see docs/guides/migrate-from-armory.md); if you just disabled it, pass --old-plugin-off")
}

// planMigratedAccount plans an account that a wave already migrated. drift describes later changes in the Armory Scale
// Agent. With Scope.PrepareOnly, such changes block the step. Otherwise Fairlead's definition takes precedence, and the
// changes are only reported.
func (f PlanInput) planMigratedAccount(s Step, record store.WaveAccount, drift string) Step {
	if drift != "" && f.Scope.PrepareOnly {
		return s.markBlocked(reasoncode.ConcurrentChange,
			fmt.Sprintf("migrated in wave %d, but %s", record.WaveID, drift),
			"run \"fairlead migrate armory --rollback --accounts "+shell.Quote(s.Name)+" --yes\", then prepare again")
	}
	if drift != "" {
		s.Notes = append(s.Notes, drift+"; Fairlead keeps the account as it was migrated")
	}
	s.Status, s.TargetState = NoChange, fmt.Sprintf("migrated in wave %d", record.WaveID)
	if f.Scope.FromClouddriver {
		s.TargetState = fmt.Sprintf("moved in wave %d", record.WaveID)
	}
	switch {
	case record.CachingSuspended && f.Scope.PrepareOnly:
		s.TargetState += ", prepared"
	case record.CachingSuspended:
		s.Status, s.intent = Ready, intentStartCaching
		s.TargetState += "; caching will start"
		return f.blockIfArmoryActive(s)
	}
	return s
}

// planExistingAccount adjusts the step if a dynamic account with the same name already exists.
func (f PlanInput) planExistingAccount(s Step) Step {
	existing, ok := f.DynamicAccounts[s.Name]
	if !ok {
		return s
	}
	if record, inWave := f.WaveRecords[s.Name]; inWave && record.Revision == 0 &&
		record.PlannedAction != intentActivate && isCreatedByWave(existing.Row) {
		return s // An interrupted wave created the account.
	}
	if existing.Row.Definition != s.definition.AgentConfigJSON ||
		string(existing.Kubeconfig) != string(s.definition.Kubeconfig) {
		return s.markBlocked(reasoncode.NameConflict,
			fmt.Sprintf("a dynamic account with this name already exists with a different definition (source: %s, state: %s)",
				existing.Row.Source, existing.Row.State),
			"if the existing account is correct, no action is needed; otherwise run \"fairlead account remove "+shell.Quote(s.Name)+
				" --yes\", then try again")
	}
	if existing.Row.State == string(dynamic.Inactive) && s.intent == intentCreate {
		s.intent, s.TargetState = intentActivate, "existing dynamic account, activated"
		return s
	}
	if !dynamic.State(existing.Row.State).IsStable() && existing.Row.State != string(dynamic.Activating) &&
		existing.Row.State != string(dynamic.ToMigrate) || existing.Row.State == string(dynamic.DeleteFailed) {
		return s.markBlocked(reasoncode.Terminating,
			"a dynamic account with this name is being deactivated or removed ("+existing.Row.State+")",
			"wait for that to finish, then try again")
	}
	s.Status, s.TargetState, s.intent = NoChange, "already a dynamic account ("+existing.Row.State+")", ""
	return s
}
