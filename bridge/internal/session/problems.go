package session

import (
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/problem"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxListedSubjects limits the other agents or accounts that a finding names.
	maxListedSubjects = 5
	// maxAgentNameLength limits an agent's self-reported name in a finding.
	maxAgentNameLength = 100
)

// Problems returns one warning for each type of problem that the agents on this bridge report. The texts name agents
// and accounts, and can quote an agent's configuration. Accounts that are not loaded are in Config.RejectionTracker.
func (s *Service) Problems() (list []problem.Finding) {
	byType := map[linkv1.Problem_Type]map[string]*linkv1.Problem{}
	for _, sess := range s.allSessions() {
		for _, p := range sess.reportedProblems() {
			subject := "account " + p.GetAccount()
			if p.GetAccount() == "" {
				subject = "agent " + truncate.Text(sess.agentName(), maxAgentNameLength)
			}
			if byType[p.GetType()] == nil {
				byType[p.GetType()] = map[string]*linkv1.Problem{}
			}
			byType[p.GetType()][subject] = p
		}
	}
	for _, problemType := range slices.Sorted(maps.Keys(byType)) {
		check, fix := describeProblemType(problemType)
		if check == "" {
			continue
		}
		subjects := slices.Sorted(maps.Keys(byType[problemType]))
		first := byType[problemType][subjects[0]]
		text := subjects[0] + ": " + first.GetMessage()
		if len(subjects) > 1 {
			text += " (also affected: " + english.List(subjects[1:], maxListedSubjects) + ")"
		}
		list = append(list, problem.Finding{Check: check, Level: problem.Warning, Text: text, Fix: fix,
			Code: reasoncode.Code(first.GetReasonCode())})
	}
	return list
}

func (sess *session) reportedProblems() []*linkv1.Problem {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.problems
}

// describeProblemType returns the name of the check and the fix, or empty strings for a type without a finding.
func describeProblemType(t linkv1.Problem_Type) (check, fix string) {
	switch t {
	case linkv1.Problem_TYPE_ACCOUNT_CERTIFICATE:
		return "accounts-certificate", "renew the client certificate in the account's kubeconfig. " +
			"The agent loads it without a restart"
	case linkv1.Problem_TYPE_CONFIGURATION:
		return "agents-configuration", "fix the agent configuration before the agent restarts. " +
			`To validate it, run "fairlead-agent config check"`
	case linkv1.Problem_TYPE_STORED_IDENTITY:
		return "agents-identity", "restore the agent's Secret or file and its permissions before the pod restarts; " +
			`the running agent then stores its key again. If the token is lost, run "fairlead agent join" again`
	case linkv1.Problem_TYPE_AGENT_CERTIFICATE:
		return "agents-certificate", "renew the certificate in clouddriver.tls.clientCertFile. " +
			`If the agent uses a token, check its token file and "fairlead token list"`
	default:
		return "", ""
	}
}
