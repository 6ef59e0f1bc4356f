package migratecmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// monitorInterval is how often a wave is polled while it is monitored.
const monitorInterval = 2 * time.Second

// failureOutcomes are the operation outcomes that stop the migration.
var failureOutcomes = map[string]bool{"failed": true, "not_started": true, "result_lost": true, "unknown": true,
	"absent": true}

// accountProblem is the reason why an account is not ready.
type accountProblem struct {
	account, reason string
	// isPending is true if the account only needs more time.
	isPending bool
}

// verifyWave waits until all unverified accounts are usable, and then monitors accountsToMonitor. If both steps
// succeed, it marks all unverified accounts as verified. usableAfter is the time from start until the accounts were
// usable.
func (w *adoptRun) verifyWave(accountsToMonitor []string, start time.Time) (usableAfter time.Duration, err error) {
	if err := w.waitUntilUsable(w.unverifiedAccounts); err != nil {
		return 0, err
	}
	usableAfter = time.Since(start)
	if err := w.monitorWave(accountsToMonitor, start); err != nil {
		return 0, err
	}
	for _, name := range w.unverifiedAccounts {
		w.verifiedAccounts[name] = true
	}
	w.unverifiedAccounts = nil
	w.showProgress("")
	return usableAfter, nil
}

// waitUntilUsable waits until the accounts are connected and fully cached, and Clouddriver uses their agents.
func (w *adoptRun) waitUntilUsable(accounts []string) error {
	for start := time.Now(); ; {
		problems, err := w.findProblems(accounts)
		if err == nil && len(problems) == 0 {
			problems, err = w.findUnconfirmed(accounts)
		}
		if err != nil || len(problems) == 0 {
			return err
		}
		if time.Since(start) >= w.waitTimeout {
			return w.migrationStoppedError(fmt.Sprintf("%d of %d accounts are not usable after %s", len(problems), len(accounts), w.waitTimeout),
				problems)
		}
		w.showProgress(fmt.Sprintf("%d of %d moved, %d pending… %s", w.migratedCount(), len(w.readyAccounts),
			len(problems), time.Since(w.startedAt).Round(time.Second)))
		if err := w.waitForTimer(time.After(wavePollInterval)); err != nil {
			return err
		}
	}
}

// migrationStoppedError returns an error that lists the problems and explains how to resume or roll back.
func (w *adoptRun) migrationStoppedError(summary string, problems []accountProblem) error {
	const maxListed = 5
	var text strings.Builder
	text.WriteString(summary + ":\n")
	for _, l := range problems[:min(len(problems), maxListed)] {
		fmt.Fprintf(&text, "  %s %s\n", output.OneLine(l.account), l.reason)
	}
	if len(problems) > maxListed {
		fmt.Fprintf(&text, "  and %d more (see \"fairlead account list\")\n", len(problems)-maxListed)
	}
	return fmt.Errorf("%sFix the problem, or move the account back with "+
		"\"fairlead adopt --rollback --yes --accounts %s\".\n"+
		"Then run the same command again to resume, without any account that you moved back.\n"+
		"To move all accounts back: %s", &text, shell.Quote(problems[0].account), w.commandLine("--rollback --yes"))
}

// findProblems returns the problems of the accounts that are not ready, sorted by account name.
func (w *adoptRun) findProblems(accounts []string) (problems []accountProblem, err error) {
	response, err := w.client.ListAccounts(w.cmd.Context(), &adminv1.ListAccountsRequest{KindsOf: accounts})
	if err != nil {
		return nil, err
	}
	listed := map[string]*adminv1.Account{}
	for _, a := range response.GetAccounts() {
		listed[a.GetName()] = a
	}
	for _, name := range slices.Sorted(slices.Values(accounts)) {
		if reason := notReadyReason(listed[name]); reason != "" {
			problems = append(problems, accountProblem{name, reason, needsOnlyTime(listed[name])})
		}
	}
	return problems, nil
}

// findUnconfirmed returns the accounts whose handover Clouddriver has not confirmed.
func (w *adoptRun) findUnconfirmed(accounts []string) (problems []accountProblem, err error) {
	adopted, err := w.listAdoptedAccounts(w.migrationClient, accounts...)
	for _, a := range adopted {
		if a.GetUnconfirmed() != "" && slices.Contains(accounts, a.GetAccount()) {
			reason := "has not moved yet: " + output.OneLine(a.GetUnconfirmed())
			problems = append(problems, accountProblem{a.GetAccount(), reason, true})
		}
	}
	return problems, err
}

// needsOnlyTime reports whether an account that is not ready can become ready by itself.
func needsOnlyTime(a *adminv1.Account) bool {
	if a.GetState() != "connected" {
		return false
	}
	code := reasoncode.Code(a.GetProblemCode())
	return a.GetProblem() == "" || code == reasoncode.CacheLagging || code == reasoncode.CacheRepairPending
}

// notReadyReason returns why an account is not ready, as a phrase to print after the account's name. It returns "" if
// the account is usable and fully cached. Polling mode caches nothing, so the server version is the evidence that the
// agent reaches the cluster.
func notReadyReason(a *adminv1.Account) string {
	switch {
	case a == nil:
		return "no longer exists: it was moved back or removed"
	case a.GetProblem() != "":
		return fmt.Sprintf("is %s: %s", connectionLabel(a), output.OneLine(a.GetProblem()))
	case a.GetState() != "connected":
		return "is " + connectionLabel(a)
	case a.GetPolling() && a.GetServerVersion() == "":
		return "is connected, but its agent has not reached the API server yet"
	}
	if reason := accounthealth.SyncReason(a); reason != "" {
		return "is " + output.OneLine(reason)
	}
	return ""
}

// connectionLabel returns the account's state as it is shown to users.
func connectionLabel(a *adminv1.Account) string {
	if a.GetState() == "stale" {
		return "disconnected"
	}
	return a.GetState()
}

// monitorWave polls the accounts for the duration of --soak. It returns an error if an account stops being ready or if
// an operation on an account fails.
func (w *adoptRun) monitorWave(accounts []string, start time.Time) error {
	for deadline := time.Now().Add(w.monitorPeriod); ; {
		problems, err := w.findProblems(accounts)
		switch {
		case err != nil:
			return err
		case slices.ContainsFunc(problems, func(p accountProblem) bool { return !p.isPending }):
			return w.migrationStoppedError("accounts became unhealthy after the move", problems)
		case len(problems) > 0:
			// The cache is catching up, or another agent has taken over the caching.
			if err := w.waitUntilUsable(accounts); err != nil {
				return err
			}
		}
		count, err := w.checkOperations(accounts, start)
		if err != nil {
			return err
		}
		if !time.Now().Before(deadline) {
			w.operationCount += count
			return nil
		}
		w.showProgress(fmt.Sprintf("%d of %d moved, monitoring %d (operations: %d)… %s",
			w.migratedCount(), len(w.readyAccounts),
			len(accounts), count, time.Since(w.startedAt).Round(time.Second)))
		if err := w.waitForTimer(time.After(min(monitorInterval, time.Until(deadline)))); err != nil {
			return err
		}
	}
}

// checkOperations counts the mutating operations on the accounts that were received after since. It returns an error if
// one of those operations failed.
func (w *adoptRun) checkOperations(accounts []string, since time.Time) (count int, err error) {
	const pageSize = 1000
	for offset := uint32(0); ; offset += pageSize {
		response, err := w.client.ListOperations(w.cmd.Context(), &adminv1.ListOperationsRequest{
			Mutations:    true,
			SinceSeconds: uint64(time.Since(since)/time.Second) + 1,
			Limit:        pageSize,
			Offset:       offset,
		})
		if err != nil {
			return 0, err
		}
		for _, p := range response.GetOperations() {
			if !slices.Contains(accounts, p.GetAccount()) || p.GetReceived().AsTime().Before(since) {
				continue
			}
			count++
			if failureOutcomes[p.GetOutcome()] {
				return 0, fmt.Errorf("account %s: %s of %s did not succeed (%s): %s\n"+
					"If the failure is unrelated to the move, run the same command again to resume.\n"+
					"To move all accounts back: %s",
					output.OneLine(p.GetAccount()), output.OneLine(p.GetVerb()), output.OneLine(p.GetTarget()),
					p.GetOutcome(), output.OneLine(p.GetReason()), w.commandLine("--rollback --yes"))
			}
		}
		if len(response.GetOperations()) < pageSize {
			return count, nil
		}
	}
}
