package session

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// problemPollInterval is how often the agent checks whether its problems have changed.
const problemPollInterval = 3 * time.Second

// sendProblemReports reports the agent's problems whenever they change, until the connection closes. While the startup
// gate is closed, it repeats the report to get a current response.
func (c *connection) sendProblemReports() {
	s, last := c.session, &linkv1.ProblemReport{}
	for range wake.NowAndEvery(c.ctx, problemPollInterval) {
		problems, notReadyReason := s.checkProblems()
		report := &linkv1.ProblemReport{Problems: append(s.identityProblems(time.Now()), problems...)}
		for _, p := range report.GetProblems() {
			p.Message = truncate.Message(p.GetMessage(), link.MaxProblemLength)
		}
		if notReadyReason == "" && proto.Equal(report, last) {
			continue
		}
		select {
		case c.reportFrames <- &linkv1.SessionUp{Frame: &linkv1.SessionUp_ProblemReport{ProblemReport: report}}:
			last = report
		case <-c.ctx.Done():
		}
	}
}

// checkProblems returns the problems that fit into a report, in a stable order. It also returns why the startup gate is
// closed, or "".
func (s *Session) checkProblems() (problems []*linkv1.Problem, notReadyReason string) {
	// An account that finishes loading between these calls is in both lists, instead of in neither.
	problems = s.cfg.ListProblems()
	configured, loadedCount := s.listConfiguredAccounts()
	rejected, undecided := s.startupGate.findUnaccepted(configured)

	slices.SortFunc(problems, func(a, b *linkv1.Problem) int {
		return cmp.Or(cmp.Compare(a.GetAccount(), b.GetAccount()), cmp.Compare(a.GetMessage(), b.GetMessage()))
	})
	problems = append(problems, rejected...)
	problems = problems[:min(len(problems), link.MaxReportedProblems-maxIdentityProblems)]

	servedCount := loadedCount - len(rejected) - len(undecided)
	return problems, s.startupGate.check(time.Now(), slices.Concat(problems, undecided), servedCount)
}

// listConfiguredAccounts returns the sorted names of the loaded accounts that are not dynamic, and the number of all
// loaded accounts.
func (s *Session) listConfiguredAccounts() (names []string, loadedCount int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, account := range s.accounts {
		if account.Declaration.GetDynamic() == 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, len(s.accounts)
}
