package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/internal/english"
)

// Probes provides the state that the health endpoints report.
type Probes struct {
	// IsSidecar makes /readyz succeed even if startup is incomplete. A failed probe of a sidecar
	// would remove Clouddriver from its Service.
	IsSidecar bool
	// Ready reports whether startup is complete, and the reason if it is not.
	Ready func() (ready bool, reason string)
	// Problems returns a description of each current problem.
	Problems func() []string
	// CheckDatabase reports whether the database responds now. It is nil if the database is unknown.
	CheckDatabase func(context.Context) bool
}

func (s *Server) mountProbes(mux *http.ServeMux) {
	mux.HandleFunc("/livez", s.livez)
	mux.HandleFunc("/readyz", s.readyz)
	mux.HandleFunc("/startupz", s.readyz)
	mux.HandleFunc("/healthz", s.healthz)
}

// livez succeeds as long as the process responds.
func (s *Server) livez(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "ok\n") }

// readyz is the readiness probe of a standalone bridge. It fails until startup completes, except in a sidecar.
// After that, it succeeds even if the database is unavailable, because operations do not need the database. The
// response lists any problems. Because readiness never reverts, the same handler serves /startupz.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	problems := s.visibleProblems(r)
	if ready, reason := s.opts.Probes.Ready(); !ready {
		if !s.opts.Probes.IsSidecar {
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

// healthz reports problems for users and alerts. It always responds with 200, so that a bridge is not restarted for a
// problem that a restart cannot fix. With the parameter "database", it only checks the database, for the CLI.
func (s *Server) healthz(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("database") && s.opts.Probes.CheckDatabase != nil {
		respond.JSON(w, map[string]bool{"databaseUnavailable": !s.opts.Probes.CheckDatabase(r.Context())})
		return
	}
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

// visibleProblems returns the current problems. They can contain addresses and account errors, so unauthenticated
// callers and team roles get only their number.
func (s *Server) visibleProblems(r *http.Request) []string {
	list := s.opts.Probes.Problems()
	if len(list) == 0 || s.canViewProblems(r) {
		return list
	}
	count := english.Pluralize(len(list), "problem")
	return []string{count + `; for details, run "fairlead status" or request this page with a token`}
}

func writeText(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = w.Write([]byte(text))
}
