package bridge

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/maintenance/support"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/logs"
)

// process serves the procedures of the admin API that are about this bridge's process: how it is, known faults, and
// what helps others to understand it.
type process struct {
	*Bridge
	bundle *support.Collector
}

// GetStatus implements the service.
func (p process) GetStatus(ctx context.Context,
	_ *connect.Request[adminv1.GetStatusRequest]) (*connect.Response[adminv1.GetStatusResponse], error) {
	keys := p.key.IDs()
	rows, links := p.cache.Totals()
	own, starting := p.ownProblems(), []string(nil)
	if ready, reason := p.isReady(); !ready {
		starting = []string{reason}
	}
	return connect.NewResponse(&adminv1.GetStatusResponse{
		Version: p.version, Bridge: p.cfg.Name, Started: timestamppb.New(p.started), CaPin: p.trust.Pin(),
		Sessions: p.listSessions(), Problems: slices.Concat(own, p.accountProblems(), starting, p.groupProblems(ctx)),
		RowsWritten: rows, LinksWritten: links, Operations: p.runner.Count(),
		AgentsAddress: p.trust.AgentsAddress(), SealingKey: keys[len(keys)-1], FormerKeys: keys[:len(keys)-1],
		Bridges: p.bridges(slices.Concat(own, starting)), AgentsTlsNames: p.trust.CertificateNames(),
		AgentsRegistry: p.cfg.Agents.Registry, AgentsImagePullSecret: p.cfg.Agents.ImagePullSecret, Release: Release,
	}), nil
}

// bridges are this one and, sorted, the others that live.
func (p process) bridges(problems []string) []*adminv1.Bridge {
	list := []*adminv1.Bridge{{Name: p.cfg.Name, Version: p.version, Started: timestamppb.New(p.started),
		Problems: problems}}
	for _, b := range p.directory.Others() {
		list = append(list, &adminv1.Bridge{Name: b.Name, Version: b.Version, Started: respond.Time(b.Started)})
	}
	return list
}

// Diagnose implements the service.
func (p process) Diagnose(ctx context.Context,
	_ *connect.Request[adminv1.DiagnoseRequest]) (*connect.Response[adminv1.DiagnoseResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, diagnoseTime)
	defer cancel()
	response := &adminv1.DiagnoseResponse{AgentsAddress: p.trust.AgentsAddress(), CaPin: p.trust.PresentedPin()}
	for _, f := range p.diagnose(ctx) {
		response.Findings = append(response.Findings, &adminv1.Finding{
			Check: f.Check,
			Level: string(f.Level),
			Text:  f.Text,
			Fix:   f.Fix,
		})
	}
	response.Now = timestamppb.New(time.Now())
	return connect.NewResponse(response), nil
}

// diagnoseTime bounds all checks together: each has a limit of its own.
const diagnoseTime = time.Minute

// GetSupport implements the service.
func (p process) GetSupport(ctx context.Context,
	_ *connect.Request[adminv1.GetSupportRequest]) (*connect.Response[adminv1.GetSupportResponse], error) {
	return connect.NewResponse(&adminv1.GetSupportResponse{Files: p.bundle.Collect(ctx)}), nil
}

// SetLogLevel implements the service.
func (p process) SetLogLevel(_ context.Context,
	r *connect.Request[adminv1.SetLogLevelRequest]) (*connect.Response[adminv1.SetLogLevelResponse], error) {
	control := logs.Of(p.log)
	if r.Msg.GetLevel() == "" {
		return connect.NewResponse(&adminv1.SetLogLevelResponse{Level: control.Level(), Before: control.Level()}), nil
	}
	before, err := control.SetLevel(r.Msg.GetLevel())
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	p.log.Warn("log level changed", "from", before, "to", control.Level())
	return connect.NewResponse(&adminv1.SetLogLevelResponse{Level: control.Level(), Before: before}), nil
}
