package main

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// doctorTimeout is how long an error may last. On a busy machine, the cache can lag briefly.
const doctorTimeout = time.Minute

// showDoctor prints the output of "fairlead doctor". It returns an error unless the command passes.
func (d *demo) showDoctor(ctx context.Context) error {
	fmt.Fprintln(d.out)
	ctx, cancel := context.WithTimeout(ctx, doctorTimeout)
	defer cancel()
	var report string
	if err := testenv.Wait(ctx, func(ctx context.Context) (err error) {
		if report, err = scenario.RunCLI(ctx, d.env, d.cli, nil, "doctor"); err != nil {
			return fmt.Errorf("%w\n%s", err, report)
		}
		return nil
	}); err != nil {
		return err
	}

	d.printStep("doctor", "fairlead doctor passes:")
	d.printIndented(report)
	d.printStep("console", fmt.Sprintf("The Rollouts page shows the bad release of %q and its rollback.", scenario.FleetApp))
	return nil
}
