package uninstallcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	"github.com/fairlead/fairlead/bridge/internal/migrate/migration"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// returnAccounts returns accounts to the built-in provider in batches, because each return waits for Clouddriver. It
// returns one error for each account that failed.
func returnAccounts(ctx context.Context, client cmdutil.AdminClient, names []string, isPolling bool,
	out io.Writer) (failed []error) {
	for batch := range slices.Chunk(names, migration.RollbackBatchSize) {
		responses := make([]*adminv1.ReleaseAccountResponse, len(batch))
		errs := make([]error, len(batch))
		var calls sync.WaitGroup
		for i, name := range batch {
			calls.Go(func() { responses[i], errs[i] = returnAccount(ctx, client, name) })
		}
		calls.Wait()

		for i, name := range batch {
			if errs[i] != nil {
				failed = append(failed, fmt.Errorf("account %q: %w", name, errs[i]))
				continue
			}
			printReturn(out, name, responses[i], isPolling)
		}
	}
	return failed
}

// returnAccount returns an account despite a freeze, because an uninstall ends all freezes. The first request approves
// nothing, because an approval needs the operator role.
func returnAccount(ctx context.Context, client cmdutil.AdminClient, name string) (*adminv1.ReleaseAccountResponse,
	error) {
	response, err := client.ReleaseAccount(ctx, &adminv1.ReleaseAccountRequest{Name: name})
	if err == nil {
		return response, nil
	}
	current, getErr := client.GetAccount(ctx, &adminv1.GetAccountRequest{Name: name})
	if getErr != nil || current.GetAccount().GetFreeze() == nil {
		return nil, err
	}
	return client.ReleaseAccount(ctx, &adminv1.ReleaseAccountRequest{Name: name,
		Approve: []string{handover.SubjectFreeze}})
}

func printReturn(out io.Writer, name string, response *adminv1.ReleaseAccountResponse, isPolling bool) {
	switch {
	case cmdutil.IsBuiltInReturn(response.GetBuiltInReturn()):
		fmt.Fprintf(out, "Moved account %s back (cache kept).\n", name)
		cmdutil.PrintBuiltInReturn(out, name, response)
	case isPolling:
		fmt.Fprintf(out, "Removed account %s.\n", name)
	default:
		fmt.Fprintf(out, "Removed account %s (%d cache rows deleted).\n", name, response.GetRowsDeleted())
	}
}
