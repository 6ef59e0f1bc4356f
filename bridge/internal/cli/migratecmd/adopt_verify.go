package migratecmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// lookInterval is how often a wave is looked at while it is watched.
const lookInterval = 2 * time.Second

// troubles are outcomes of operations at which a person has to look before more accounts are moved.
var troubles = map[string]bool{"failed": true, "not_started": true, "result_lost": true, "unknown": true,
	"absent": true}

// lack is why an account is not as it shall be.
type lack struct{ account, reason string }

// prove waits until the open accounts are usable, and watches some of them; then all have passed. usable is how long
// the wait took since began.
func (w *advance) prove(watched []string, began time.Time) (usable time.Duration, err error) {
	if err := w.usable(w.open, began); err != nil {
		return 0, err
	}
	usable = time.Since(began)
	if err := w.well(watched, began); err != nil {
		return 0, err
	}
	for _, name := range w.open {
		w.passed[name] = true
	}
	w.open = nil
	w.showProgress("")
	return usable, nil
}

// usable waits until accounts can be used and their views are live.
func (w *advance) usable(accounts []string, began time.Time) error {
	for {
		lacks, err := w.lacks(accounts)
		if err != nil || len(lacks) == 0 {
			return err
		}
		if time.Since(began) >= w.wait {
			return w.stopped(fmt.Sprintf("%d of %d accounts are not usable after %s", len(lacks), len(accounts), w.wait),
				lacks)
		}
		w.showProgress(fmt.Sprintf("%d of %d migrated, %d pending… %s", w.moved(), len(w.ready), len(lacks),
			time.Since(w.began).Round(time.Second)))
		if err := w.waitFor(time.After(waveInterval)); err != nil {
			return err
		}
	}
}

// stopped says what accounts lack, and the ways to go on.
func (w *advance) stopped(what string, lacks []lack) error {
	const most = 5
	var text strings.Builder
	text.WriteString(what + ":\n")
	for _, l := range lacks[:min(len(lacks), most)] {
		fmt.Fprintf(&text, "  %s %s\n", output.OneLine(l.account), l.reason)
	}
	if len(lacks) > most {
		fmt.Fprintf(&text, "  and %d more (see \"fairlead account list\")\n", len(lacks)-most)
	}
	return fmt.Errorf("%sFix the problem, or return the account to Clouddriver with \"fairlead account deactivate %s\".\n"+
		"Then run the same command again to resume.\nTo roll back all accounts: %s", &text, shell.Word(lacks[0].account),
		w.command("--rollback --yes"))
}

// lacks are those of some accounts that are not as they shall be, by name.
func (w *advance) lacks(accounts []string) (lacks []lack, err error) {
	response, err := w.client.ListAccounts(w.c.Context(),
		connect.NewRequest(&adminv1.ListAccountsRequest{KindsOf: accounts}))
	if err != nil {
		return nil, err
	}
	listed := map[string]*adminv1.Account{}
	for _, a := range response.Msg.GetAccounts() {
		listed[a.GetName()] = a
	}
	for _, name := range slices.Sorted(slices.Values(accounts)) {
		if reason := lackOf(listed[name]); reason != "" {
			lacks = append(lacks, lack{name, reason})
		}
	}
	return lacks, nil
}

// lackOf continues a sentence that begins with the account's name; "": it is usable and live.
func lackOf(a *adminv1.Account) string {
	switch {
	case a == nil:
		return "no longer exists: it was rolled back or removed"
	case a.GetProblem() != "":
		return fmt.Sprintf("is %s: %s", connectionLabel(a), output.OneLine(a.GetProblem()))
	case a.GetState() != "connected":
		return "is " + connectionLabel(a)
	case len(a.GetKindsPending()) > 0:
		return "is not fully cached yet; pending kinds: " + output.OneLine(output.TruncateList(a.GetKindsPending()))
	case len(a.GetKindsLive()) == 0:
		return "is not fully cached yet"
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

// well watches a wave: its accounts stay as they are, and what is done on them succeeds.
func (w *advance) well(accounts []string, began time.Time) error {
	for until := time.Now().Add(w.watch); ; {
		lacks, err := w.lacks(accounts)
		switch {
		case err != nil:
			return err
		case len(lacks) > 0:
			return w.stopped("accounts became unhealthy after the migration", lacks)
		}
		seen, err := w.failed(accounts, began)
		if err != nil {
			return err
		}
		if !time.Now().Before(until) {
			w.operations += seen
			return nil
		}
		w.showProgress(fmt.Sprintf("%d of %d migrated, monitoring %d (operations: %d)… %s", w.moved(), len(w.ready),
			len(accounts), seen, time.Since(w.began).Round(time.Second)))
		if err := w.waitFor(time.After(min(lookInterval, time.Until(until)))); err != nil {
			return err
		}
	}
}

// failed is an error if a change of one of the accounts has failed since; otherwise it counts what was done.
func (w *advance) failed(accounts []string, since time.Time) (seen int, err error) {
	const page = 1000
	for offset := uint32(0); ; offset += page {
		response, err := w.client.ListOperations(w.c.Context(), connect.NewRequest(&adminv1.ListOperationsRequest{
			Mutations:    true,
			SinceSeconds: uint64(time.Since(since)/time.Second) + 1,
			Limit:        page,
			Offset:       offset,
		}))
		if err != nil {
			return 0, err
		}
		for _, p := range response.Msg.GetOperations() {
			if !slices.Contains(accounts, p.GetAccount()) || p.GetReceived().AsTime().Before(since) {
				continue
			}
			seen++
			if troubles[p.GetOutcome()] {
				return 0, fmt.Errorf("account %s: %s of %s did not succeed (%s): %s\n"+
					"If the failure is unrelated to the migration, run the same command again to resume.\nTo roll back all accounts: %s",
					output.OneLine(p.GetAccount()), output.OneLine(p.GetVerb()), output.OneLine(p.GetTarget()),
					p.GetOutcome(), output.OneLine(p.GetReason()), w.command("--rollback --yes"))
			}
		}
		if len(response.Msg.GetOperations()) < page {
			return seen, nil
		}
	}
}
