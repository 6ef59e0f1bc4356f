package uninstallcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/migrate/migration"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// releaseAccounts releases accounts in batches, because each release waits for Clouddriver. It returns one error for
// each account that failed.
func releaseAccounts(ctx context.Context, client cmdutil.AdminClient, names []string, isPolling bool,
	out io.Writer) (failed []error) {
	for batch := range slices.Chunk(names, migration.RollbackBatchSize) {
		responses := make([]*adminv1.ReleaseAccountResponse, len(batch))
		errs := make([]error, len(batch))
		var releases sync.WaitGroup
		for i, name := range batch {
			request := &adminv1.ReleaseAccountRequest{Name: name}
			releases.Go(func() { responses[i], errs[i] = client.ReleaseAccount(ctx, request) })
		}
		releases.Wait()

		for i, name := range batch {
			if errs[i] != nil {
				failed = append(failed, fmt.Errorf("account %q: %w", name, errs[i]))
				continue
			}
			printRelease(out, name, responses[i], isPolling)
		}
	}
	return failed
}

func printRelease(out io.Writer, name string, response *adminv1.ReleaseAccountResponse, isPolling bool) {
	switch {
	case cmdutil.IsBuiltInReturn(response.GetBuiltInReturn()):
		fmt.Fprintf(out, "Released account %s (cache kept).\n", name)
		cmdutil.PrintBuiltInReturn(out, name, response.GetBuiltInReturn())
	case isPolling:
		fmt.Fprintf(out, "Released account %s.\n", name)
	default:
		fmt.Fprintf(out, "Released account %s (%d cache rows deleted).\n", name, response.GetRowsDeleted())
	}
}
