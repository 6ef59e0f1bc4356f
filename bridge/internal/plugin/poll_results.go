package plugin

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/operations/kubectl"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// pollFailureTTL ends the report of a failure that no poll repeats, for example because another Clouddriver has
	// taken over the account.
	pollFailureTTL = 5 * time.Minute
	// maxPollReasonRunes limits the text that is kept for each account.
	maxPollReasonRunes = 300
)

// pollResults counts polls and keeps the last failure of each account.
type pollResults struct {
	total *prometheus.CounterVec

	mu       sync.Mutex
	failures map[string]pollFailure
}

type pollFailure struct {
	// list identifies the namespace and the kinds. Only a later success of the same list clears the failure.
	list   string
	reason string
	denied bool
	at     time.Time
}

func newPollResults() *pollResults {
	p := &pollResults{failures: map[string]pollFailure{}, total: prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead", Subsystem: "bridge", Name: "polls_total",
		Help: "Lists by Clouddriver's caching agents in polling mode, by outcome: succeeded, denied, failed or skipped.",
	}, []string{"outcome"})}
	for _, outcome := range []string{"succeeded", "denied", "failed", "skipped"} {
		p.total.WithLabelValues(outcome)
	}
	return p
}

// record stores the result of a poll that was sent to an agent.
func (p *pollResults) record(account string, op *linkv1.Operation, outcome *linkv1.Outcome, err error) {
	kinds := slices.Sorted(slices.Values(op.GetList().GetKinds()))
	list := op.GetList().GetNamespace() + "/" + strings.Join(kinds, ",")
	_, stderr, code := kubectl.Render(op, outcome, err)
	result := "failed"
	if code == 0 {
		result = "succeeded"
	} else if err == nil && isOnlyDenied(outcome) {
		result = "denied"
	}
	p.total.WithLabelValues(result).Inc()

	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case code == 0 && p.failures[account].list == list:
		delete(p.failures, account)
	// Clouddriver lists the CRDs of every account, although an account that is limited to namespaces cannot.
	case code != 0 && list != "/customResourceDefinition":
		reason := truncate.Text(joinDistinctLines(stderr), maxPollReasonRunes)
		p.failures[account] = pollFailure{list: list, reason: reason, denied: result == "denied", at: time.Now()}
	}
}

// joinDistinctLines returns text on one line, without repeated lines. A failed list has a line for each kind.
func joinDistinctLines(text string) string {
	var distinct []string
	seen := map[string]bool{"": true}
	for line := range strings.Lines(text) {
		if line = strings.Join(strings.Fields(line), " "); !seen[line] {
			seen[line] = true
			distinct = append(distinct, line)
		}
	}
	return strings.Join(distinct, " ")
}

// isFailing reports whether an account has a poll that failed for a reason other than a denial.
func (p *pollResults) isFailing(account string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	failure, found := p.failures[account]
	return found && !failure.denied && time.Since(failure.at) <= pollFailureTTL
}

// recordSkipped counts a poll of an account that is disconnected or paused. The account's own state shows that.
func (p *pollResults) recordSkipped(account string) {
	p.total.WithLabelValues("skipped").Inc()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.failures, account)
}

// PollProblem returns a sentence about the accounts whose polls through this bridge fail, or "" if there are none.
func (s *Server) PollProblem() string {
	problem, _ := s.pollResults.describe()
	return problem
}

// PollProblemWithFix is like PollProblem, but adds the fix for a denied poll.
func (s *Server) PollProblemWithFix() string {
	problem, denied := s.pollResults.describe()
	if denied {
		problem += "; grant the agent the list permission, or add the kind to the account's omitKinds or the " +
			"namespace to its omitNamespaces"
	}
	return problem
}

// describe returns a sentence about the current failures, and whether the failure that it quotes is a denial.
func (p *pollResults) describe() (problem string, denied bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.failures, func(_ string, f pollFailure) bool { return time.Since(f.at) > pollFailureTTL })
	if len(p.failures) == 0 {
		return "", false
	}
	first := slices.Min(slices.Collect(maps.Keys(p.failures)))
	subject := "account " + first
	if len(p.failures) > 1 {
		subject = fmt.Sprintf("%d accounts, including %s", len(p.failures), first)
	}
	return fmt.Sprintf("Spinnaker's views are outdated or incomplete because polls fail for %s: %s", subject,
		p.failures[first].reason), p.failures[first].denied
}
