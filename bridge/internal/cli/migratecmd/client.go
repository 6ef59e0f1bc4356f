package migratecmd

import (
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// wavePollInterval is how often the accounts of a wave are polled until they are usable.
const wavePollInterval = time.Second

const resumeHelp = "Changes that already started continue on the bridges. Run the same command again to resume."

// deniedHelp replaces the advice to resume after a denial, which the same token would get again.
const deniedHelp = "use an operator's token (--token-file), or ask an operator to run the command"

// isDenied reports whether the user's role does not allow the migration of an account.
func isDenied(r *adminv1.MigrationResult) bool {
	return reasoncode.Code(r.GetReasonCode()) == reasoncode.PermissionDenied
}

// migrationClient calls the migration API for one run of "adopt" or "migrate armory". The two commands differ only in
// how they select accounts, verify a wave and print results.
type migrationClient struct {
	opts   *cmdutil.Options
	cmd    *cobra.Command
	client cmdutil.AdminClient
}

func newMigrationClient(o *cmdutil.Options, c *cobra.Command) (*migrationClient, error) {
	client, err := o.Client()
	if err != nil {
		return nil, err
	}
	return &migrationClient{opts: o, cmd: c, client: client}, nil
}

// plan returns what would happen to each account in scope. It changes nothing.
func (d *migrationClient) fetchPlan(scope *adminv1.MigrationScope) (*adminv1.PlanMigrationResponse, error) {
	return d.client.PlanMigration(d.cmd.Context(), &adminv1.PlanMigrationRequest{Scope: scope})
}

// applyWave starts to migrate the accounts in scope that are ready. It does not wait until they are usable.
func (d *migrationClient) applyWave(scope *adminv1.MigrationScope) (*adminv1.ApplyMigrationResponse, error) {
	return d.client.ApplyMigration(d.cmd.Context(), &adminv1.ApplyMigrationRequest{Scope: scope})
}

func (d *migrationClient) rollBack(request *adminv1.RollbackMigrationRequest) (*adminv1.RollbackMigrationResponse,
	error) {
	return d.client.RollbackMigration(d.cmd.Context(), request)
}

func (d *migrationClient) listWaves(request *adminv1.ListWavesRequest) (*adminv1.ListWavesResponse, error) {
	return d.client.ListWaves(d.cmd.Context(), request)
}

// listAllWaves returns every wave. It sends several requests if needed, because a migration with small waves can have
// more waves than fit in one response. It asks Clouddriver to confirm the named accounts.
func (d *migrationClient) listAllWaves(confirm ...string) ([]*adminv1.Wave, error) {
	const pageSize = 200
	response, err := d.listWaves(&adminv1.ListWavesRequest{Limit: pageSize, Confirm: confirm})
	if err != nil {
		return nil, err
	}
	waves := response.GetWaves()
	if len(waves) < pageSize {
		return waves, nil
	}
	var earlier []uint64
	for id := waves[len(waves)-1].GetWave() - 1; id > 0; id-- {
		earlier = append(earlier, id)
	}
	for ids := range slices.Chunk(earlier, pageSize) {
		response, err := d.listWaves(&adminv1.ListWavesRequest{Waves: ids, Limit: pageSize, Confirm: confirm})
		if err != nil {
			return nil, err
		}
		waves = append(waves, response.GetWaves()...)
	}
	return waves, nil
}

// printRollbackResults prints the result for each account. It returns an error unless all accounts were rolled back.
func (d *migrationClient) printRollbackResults(response *adminv1.RollbackMigrationResponse, doneWord string) error {
	list := response.GetResults()
	failed := 0
	for _, r := range list {
		if !r.GetDone() {
			failed++
		}
	}
	err := d.opts.Print(d.cmd.OutOrStdout(), response, func(w io.Writer) {
		output.PrintRow(w, "ACCOUNT", "RESULT", "REASON")
		for _, r := range list {
			result := doneWord
			if !r.GetDone() {
				result = "not " + doneWord
			}
			output.PrintRow(w, r.GetAccount(), result, r.GetReason())
		}
		fmt.Fprintf(w, "\n%d of %d accounts %s.\n", len(list)-failed, len(list), doneWord)
	})
	if err == nil && failed > 0 {
		err = fmt.Errorf("%d of %d accounts were not %s", failed, len(list), doneWord)
	}
	return err
}

// waitForTimer blocks until timer fires or the command is interrupted.
func (d *migrationClient) waitForTimer(timer <-chan time.Time) error {
	select {
	case <-d.cmd.Context().Done():
		return d.cmd.Context().Err()
	case <-timer:
		return nil
	}
}

// showProgress replaces the progress line on a terminal. An empty text clears the line.
func (d *migrationClient) showProgress(text string) {
	if d.opts.IsTerminal(os.Stderr) {
		_, _ = io.WriteString(os.Stderr, "\r\x1b[K"+text)
	}
}

// addResumeHintIfInterrupted adds instructions for resuming to err if the command was interrupted.
func (d *migrationClient) addResumeHintIfInterrupted(err error) error {
	if err != nil && d.opts.ExitCode(err) == cmdutil.ExitInterrupted {
		return cmdutil.NewError(cmdutil.ExitInterrupted, "interrupted\n"+resumeHelp)
	}
	return err
}

// addResumeHint adds instructions for resuming to err if the command was interrupted or the bridge is unreachable.
func (d *migrationClient) addResumeHint(err error) error {
	if d.opts.ExitCode(err) == cmdutil.ExitUnreachable {
		return cmdutil.NewError(cmdutil.ExitUnreachable, err.Error()+"\n"+resumeHelp)
	}
	return d.addResumeHintIfInterrupted(err)
}
