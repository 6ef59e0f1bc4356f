package console

import (
	"net/http"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// doctorPage is the template data for the doctor's results.
type doctorPage struct {
	CheckedAt    time.Time
	ErrorMessage string
	// A finding with an unknown level counts as a warning, never as passed.
	Errors, Warnings, Passed, Skipped []*adminv1.Finding
}

// handleDoctor runs the doctor's checks. The page does not refresh, because the checks query the database and the
// agents' endpoint.
func (c *Console) handleDoctor(req *pageRequest) error {
	p, status := &doctorPage{}, http.StatusOK
	layout := page{Title: "Doctor", ActiveTab: "doctor", DisableAutoRefresh: true, Body: p}
	c.whileWaiting(req, layout, "Running the checks. This can take a minute.", func() {
		r, err := c.api.Diagnose(req.Context(), &adminv1.DiagnoseRequest{})
		if err != nil {
			status, p.ErrorMessage = httpStatus(err), errorMessage(err)
			return
		}
		p.CheckedAt = time.Now()
		for _, f := range r.GetFindings() {
			switch f.GetLevel() {
			case "fault":
				p.Errors = append(p.Errors, f)
			case "ok":
				p.Passed = append(p.Passed, f)
			case "skipped":
				p.Skipped = append(p.Skipped, f)
			default:
				p.Warnings = append(p.Warnings, f)
			}
		}
	})
	return c.render(req, status, "doctor", layout)
}
