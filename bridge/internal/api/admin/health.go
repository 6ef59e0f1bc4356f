package admin

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/api/respond"
)

// Probes is what the health endpoints tell of.
type Probes struct {
	Started time.Time
	// StartLimit is how long after Started a start that is not complete keeps readyz from saying ready; 0: as long as
	// it takes.
	StartupTimeout time.Duration
	// Ready tells whether the bridge has started completely; why not, if it has not.
	Ready func() (ready bool, reason string)
	// Problems are what is wrong, in sentences.
	Problems func() []string
}

// livez: the process answers.
func (s *Server) livez(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "ok\n") }

// readyz is the readiness of the Clouddriver pod. It waits for the first complete start, up to a limit, and stays up
// afterwards, whatever the database does: operations go on without it. What does not go well meanwhile it says all the
// same. startupz is the same: a start is complete once.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	problems := s.visibleProblems(r)
	if ready, reason := s.opts.Probes.Ready(); !ready {
		if s.opts.Probes.StartupTimeout == 0 || time.Since(s.opts.Probes.Started) < s.opts.Probes.StartupTimeout {
			writeText(w, http.StatusServiceUnavailable, reason+"\n")
			return
		}
		problems = append(problems, reason)
	}
	var text strings.Builder
	text.WriteString("ok\n")
	for _, p := range problems {
		fmt.Fprintf(&text, "[-] %s\n", strings.ReplaceAll(p, "\n", " "))
	}
	writeText(w, http.StatusOK, text.String())
}

// healthz says what is wrong. It is for people and alerts; it does not fail, so that nothing restarts a bridge for what
// a restart does not mend.
func (s *Server) healthz(w http.ResponseWriter, r *http.Request) {
	health := struct {
		Status   string   `json:"status"`
		Problems []string `json:"problems"`
	}{Status: "ok", Problems: []string{}}
	if problems := s.visibleProblems(r); len(problems) > 0 {
		health.Status, health.Problems = "degraded", problems
	}
	if ready, reason := s.opts.Probes.Ready(); !ready {
		health.Status, health.Problems = "starting", append(health.Problems, reason)
	}
	respond.JSON(w, health)
}

// problems are what is wrong. They name addresses, and errors of accounts: who shows no token learns how many there
// are.
func (s *Server) visibleProblems(r *http.Request) []string {
	list := s.opts.Probes.Problems()
	if len(list) == 0 || s.hasValidToken(r) {
		return list
	}
	count := fmt.Sprintf("%d problems", len(list))
	if len(list) == 1 {
		count = "1 problem"
	}
	return []string{count + `; for details, run "fairlead status" or request this page with a token`}
}

func writeText(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = w.Write([]byte(text))
}
