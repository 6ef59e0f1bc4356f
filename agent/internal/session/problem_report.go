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
		problems := s.listProblems()
		report := &linkv1.ProblemReport{Problems: append(s.identityProblems(time.Now()), problems...)}
		for _, p := range report.GetProblems() {
			p.Message = truncate.Message(p.GetMessage(), link.MaxProblemLength)
		}
		if s.checkStartupGate(problems) == "" && proto.Equal(report, last) {
			continue
		}
		select {
		case c.reportFrames <- &linkv1.SessionUp{Frame: &linkv1.SessionUp_ProblemReport{ProblemReport: report}}:
			last = report
		case <-c.ctx.Done():
		}
	}
}

// listProblems returns the problems from Config.ListProblems that fit into a report, in a stable order.
func (s *Session) listProblems() []*linkv1.Problem {
	list := s.cfg.ListProblems()
	slices.SortFunc(list, func(a, b *linkv1.Problem) int {
		return cmp.Or(cmp.Compare(a.GetAccount(), b.GetAccount()), cmp.Compare(a.GetMessage(), b.GetMessage()))
	})
	return list[:min(len(list), link.MaxReportedProblems-maxIdentityProblems)]
}

func (s *Session) checkStartupGate(problems []*linkv1.Problem) string {
	s.mu.Lock()
	loadedCount := len(s.accounts)
	s.mu.Unlock()
	return s.startupGate.check(time.Now(), problems, loadedCount)
}
