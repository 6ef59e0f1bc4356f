package agentproblems

import (
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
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

// Findings returns one warning for each type of problem that the agents on this bridge report. The texts name agents
// and accounts, and can quote an agent's configuration. Accounts that are not loaded are in the RejectionTracker.
func (r *Reports) Findings() (list []problem.Finding) {
	byType := map[linkv1.Problem_Type]map[string]*linkv1.Problem{}
	accounts := map[linkv1.Problem_Type][]string{}
	for sess, problems := range r.snapshot() {
		isAgentListed := map[linkv1.Problem_Type]bool{}
		for _, p := range problems {
			subject := "account " + p.GetAccount()
			if p.GetAccount() == "" {
				subject = "agent " + truncate.Text(sess.AgentName(), maxAgentNameLength)
			}
			if byType[p.GetType()] == nil {
				byType[p.GetType()] = map[string]*linkv1.Problem{}
			}
			byType[p.GetType()][subject] = p

			if p.GetAccount() != "" {
				accounts[p.GetType()] = append(accounts[p.GetType()], p.GetAccount())
			} else if !isAgentListed[p.GetType()] {
				isAgentListed[p.GetType()] = true
				accounts[p.GetType()] = append(accounts[p.GetType()], sess.AcceptedAccounts()...)
			}
		}
	}
	for _, problemType := range slices.Sorted(maps.Keys(byType)) {
		subjects := slices.Sorted(maps.Keys(byType[problemType]))
		first := byType[problemType][subjects[0]]
		f := describeProblem(first)
		if f.Check == "" {
			continue
		}
		f.Text = subjects[0] + ": " + first.GetMessage()
		if len(subjects) > 1 {
			f.Text += " (also affected: " + english.List(subjects[1:], maxListedSubjects) + ")"
		}
		f.Level = problem.Warning
		f.Code = reasoncode.Code(first.GetReasonCode())
		names := slices.Compact(slices.Sorted(slices.Values(accounts[problemType])))
		f.Accounts = problem.NewAccountList(names...)
		list = append(list, f)
	}
	return list
}

// describeProblem returns the constant fields of a problem's finding, or the zero value for a type without one.
func describeProblem(p *linkv1.Problem) problem.Finding {
	switch p.GetType() {
	case linkv1.Problem_TYPE_ACCOUNT_CERTIFICATE:
		return problem.Finding{Check: "accounts-certificate",
			Summary: "the cluster's client certificate expires soon or has expired",
			Fix:     "renew the client certificate in the account's kubeconfig, which the agent loads without a restart"}
	case linkv1.Problem_TYPE_CONFIGURATION:
		return problem.Finding{Check: "agents-configuration",
			Summary: "the agent configuration is invalid, and the agent's log has the error",
			Fix:     "fix the agent configuration before the agent restarts, and validate it in the agent's container",
			Command: "fairlead-agent config check"}
	case linkv1.Problem_TYPE_STORED_IDENTITY:
		if reasoncode.Code(p.GetReasonCode()) == reasoncode.Mismatch {
			return problem.Finding{Check: "agents-identity",
				Summary: "the stored key is not the agent's key",
				Fix: "delete the pod that reports this problem if another pod has enrolled with the stored key, " +
					"and delete that key only if it has no certificate"}
		}
		return problem.Finding{Check: "agents-identity",
			Summary: "the agent's stored identity is lost",
			Fix: "restore the agent's Secret or file and its permissions before the pod restarts, " +
				`or run "fairlead agent join" again if the token is lost`}
	case linkv1.Problem_TYPE_AGENT_CERTIFICATE:
		return problem.Finding{Check: "agents-certificate",
			Summary: "the agent's certificate expires soon",
			Fix:     "renew the certificate in clouddriver.tls.clientCertFile, or check the token if the agent uses one",
			Command: "fairlead token list"}
	default:
		return problem.Finding{}
	}
}
