package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// maxListedResources limits the resources that a comparison lists for each result of a dry run.
	maxListedResources = 10
	// maxMessageLength limits a message from an agent.
	maxMessageLength = 500

	retryFix = "fix the cause, and try again"
)

// CheckFunc sends a check to an agent on any bridge.
type CheckFunc func(context.Context, store.Agent, *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error)

// Candidate is an agent that could take over an account.
type Candidate struct {
	Agent store.Agent
	// Identity is the subject of a waiting agent's identity.
	Identity string
	// Rejection is the reason why the agent would not get the account even after a handover, or "".
	Rejection string
	// Assign is the dynamic account that the agent would get. It is nil if the agent has the account's configuration.
	Assign *linkv1.Assign
}

// comparer compares one account with its candidates. It reads the current owner only once.
type comparer struct {
	name    string
	owner   Owner
	records *Records
	check   CheckFunc
	// applyPolicy returns a declaration as the registry would store it.
	applyPolicy func(*linkv1.Account) *linkv1.Account
	approved    []string
	// isBuiltIn is true if the owner is the built-in account, from which a waiting agent inherits its unset settings.
	isBuiltIn bool
	// caching is nil if the move cannot change which kinds are cached.
	caching *caching

	// account is nil if the owner's settings are unknown.
	account      *linkv1.Account
	warnings     []string
	accountErr   error
	readContents func() (inspect.Contents, error)
	ownerAccess  *ownerAccess
}

func (p *comparer) readOwner(ctx context.Context) {
	p.account, p.warnings, p.accountErr = p.owner.Describe(ctx, p.name)
	p.readContents = sync.OnceValues(func() (inspect.Contents, error) { return p.owner.Contents(ctx, p.account) })
	p.ownerAccess = newOwnerAccess(p.owner, p.name)
}

// compare compares the account with one candidate. isLoaded is false if the agent could not load the account.
func (p *comparer) compare(ctx context.Context, candidate Candidate) (c *Comparison, isLoaded bool) {
	c = &Comparison{Agent: candidate.Agent.Name, Placement: candidate.Agent.Placement}
	c.match = builtin.Match{
		Identities:       []string{candidate.Identity},
		BuiltInCluster:   p.account.GetCluster(),
		DefaultNamespace: p.account.GetDefaultNamespace(),
	}
	if !slices.Contains(p.approved, SubjectCluster) {
		c.match.Cluster = p.account.GetCluster()
	}
	if p.accountErr != nil {
		c.add(SubjectUnchecked, fmt.Sprintf("cannot read %s: %v", p.owner, p.accountErr), retryFix)
	}

	result, err := p.send(ctx, candidate, &linkv1.HandoverCheck{})
	if err != nil {
		c.add(SubjectUnchecked, err.Error(), retryFix)
		return c, false
	}
	declared := p.applyPolicy(inherit.Apply(result.GetDeclaration(), p.inherited()))
	c.match.Cluster = declared.GetCluster()
	if p.account == nil {
		return c, true
	}

	for _, change := range inherit.Changes(p.account, declared) {
		if p.records.comparesSetting(change.Setting) {
			c.addSetting(p.owner, change, declared)
		}
	}
	c.Warnings = append(c.Warnings, p.warnings...)
	c.addGaps(p.owner, p.records, declared)
	if p.caching != nil {
		c.compareCaching(*p.caching, p.account, declared)
	}
	if err := p.compareClusters(ctx, c, candidate, declared); err != nil {
		c.add(SubjectUnchecked, err.Error(), retryFix)
	}
	return c, true
}

// compareClusters compares the identities of both clusters, and what each owner can do in its cluster.
func (p *comparer) compareClusters(ctx context.Context, c *Comparison, candidate Candidate,
	declared *linkv1.Account) error {
	needsSameCluster := !slices.Contains(p.approved, SubjectCluster)
	relation := cmp.Or(p.records.clusterRelation(), relateByUID(p.account.GetCluster(), declared.GetCluster()))
	if relation == otherCluster && needsSameCluster {
		c.addOtherCluster(p.owner, p.account, declared, candidate.Assign != nil)
		return nil // An agent in another cluster must not learn the names of the account's resources.
	}

	contents, results, err := p.dryRun(ctx, candidate)
	relation = cmp.Or(relation, relateByResources(contents.Deployed, results),
		relateByIDs(p.account.GetCluster(), declared.GetCluster()))
	if relation == otherCluster {
		c.addOtherCluster(p.owner, p.account, declared, candidate.Assign != nil)
	}
	if err != nil || p.accountErr != nil {
		return err
	}
	if relation == unknownCluster {
		c.add(SubjectUnchecked, fmt.Sprintf("cannot confirm that the agent uses the cluster of %s", p.owner),
			"allow both to get the namespace kube-system")
	}

	c.addDryRuns(contents.Deployed, results)
	c.addOutdatedRecords(p.records, results)
	return p.compareAccess(ctx, c, candidate, declared, contents, results)
}

// dryRun returns the cluster's contents, and the result of deploying each deployed resource through the candidate.
func (p *comparer) dryRun(ctx context.Context, candidate Candidate) (inspect.Contents, []*linkv1.DryRunResult, error) {
	if p.accountErr != nil {
		return inspect.Contents{}, nil, nil // compare has reported the error.
	}
	contents, err := p.readContents()
	if err != nil {
		return inspect.Contents{}, nil, fmt.Errorf("cannot list the resources of %s: %w", p.owner, err)
	}

	var results []*linkv1.DryRunResult
	for part := range slices.Chunk(contents.Deployed, link.MaxHandoverResources) {
		result, err := p.send(ctx, candidate, &linkv1.HandoverCheck{Resources: part})
		if err != nil {
			return inspect.Contents{}, nil, err
		}
		results = append(results, result.GetDryRuns()...)
	}
	return contents, results, nil
}

// addDryRuns adds the results of the dry runs, except for denied access.
func (c *Comparison) addDryRuns(deployed []*linkv1.DeployedResource, results []*linkv1.DryRunResult) {
	var rejected, unknown, pruned []string
	for i, result := range results {
		name := deployed[i].GetKind() + " " + path.Join(deployed[i].GetNamespace(), deployed[i].GetName())
		message := name + ": " + truncate.Message(result.GetMessage(), maxMessageLength)
		switch result.GetState() {
		case linkv1.DryRunResult_STATE_PASSED:
			c.DryRuns++
		case linkv1.DryRunResult_STATE_NOT_FOUND: // The resource was deleted after it was listed.
		case linkv1.DryRunResult_STATE_REJECTED:
			rejected = append(rejected, message)
		default:
			if len(result.GetDenied()) == 0 {
				unknown = append(unknown, message)
			}
		}
		if fields := result.GetDroppedFields(); len(fields) > 0 {
			pruned = append(pruned, name+": the API server drops "+english.List(fields, maxListedNames))
		}
	}

	for _, message := range limitResources(rejected) {
		c.add(SubjectDryRun, message, "correct the manifest, or let the admission policy accept the agent")
	}
	for _, message := range limitResources(unknown) {
		c.add(SubjectUnchecked, message, retryFix)
	}
	for _, message := range limitResources(pruned) {
		c.warn("%s", message)
	}
}

func limitResources(messages []string) []string {
	if len(messages) <= maxListedResources {
		return messages
	}
	summary := "and " + english.Pluralize(len(messages)-maxListedResources, "more resource")
	return append(messages[:maxListedResources], summary)
}

// send runs a check, and returns an error unless its result is complete.
func (p *comparer) send(ctx context.Context, candidate Candidate,
	check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	check.Account = p.name
	check.Assign = candidate.Assign
	if len(check.GetAccess())+len(check.GetResources()) > 0 {
		check.Inherited = p.inherited() // The first check also reaches agents in other clusters.
	}
	result, err := p.check(ctx, candidate.Agent, check)
	if err != nil {
		return nil, err
	}
	if err := validateResult(check, result); err != nil {
		return nil, fmt.Errorf("cannot check agent %s: %w", candidate.Agent.Name, err)
	}
	return result, nil
}

func validateResult(check *linkv1.HandoverCheck, result *linkv1.HandoverCheckResult) error {
	if result.GetProblem() != "" {
		return errors.New(truncate.Message(result.GetProblem(), maxMessageLength))
	}
	hasAccount := result.GetDeclaration().GetName() == check.GetAccount()
	if !hasAccount || len(result.GetDryRuns()) != len(check.GetResources()) {
		return errors.New("its response is incomplete")
	}
	return nil
}
