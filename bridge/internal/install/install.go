package install

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
)

// Result is a generated output directory.
type Result struct {
	*report.Report
	plan  *detect.Plan
	files render.FileSet
}

// Run writes the files for an install or an upgrade to the output directory.
func Run(ctx context.Context, options detect.Options) (*Result, error) {
	if err := options.Validate(); err != nil {
		return nil, err
	}
	result := &report.Report{}
	p, err := detect.Run(ctx, options, result)
	if err != nil {
		return nil, err
	}
	files, err := render.Run(p, result)
	if err != nil {
		return nil, err
	}
	if err := addRecord(files, p.Record()); err != nil {
		return nil, err
	}
	err = writeFiles(files, p.OutputDir, p.Recorded, func(staged string) error {
		if err := verifyOutput(ctx, p, staged); err != nil {
			return err
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	warnAboutStagingDirs(p.OutputDir, result)
	result.Files = files.Names()
	return &Result{result, &p, files}, nil
}
