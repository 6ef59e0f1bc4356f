package plugin

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// GroupProcedures are the procedures that only groups need.
type GroupProcedures interface {
	Rollout(context.Context, *connect.Request[clouddriverv1.RolloutRequest],
		*connect.ServerStream[clouddriverv1.RolloutResponse]) error
	ReportTaskPolls(context.Context, *connect.Request[clouddriverv1.ReportTaskPollsRequest],
	) (*connect.Response[clouddriverv1.ReportTaskPollsResponse], error)
	ListOverdueStages(context.Context, *connect.Request[clouddriverv1.ListOverdueStagesRequest],
	) (*connect.Response[clouddriverv1.ListOverdueStagesResponse], error)
	ReportStage(context.Context, *connect.Request[clouddriverv1.ReportStageRequest],
	) (*connect.Response[clouddriverv1.ReportStageResponse], error)
	SaveTask(context.Context, *connect.Request[clouddriverv1.SaveTaskRequest],
	) (*connect.Response[clouddriverv1.SaveTaskResponse], error)
	SyncTasks(context.Context, *connect.Request[clouddriverv1.SyncTasksRequest],
	) (*connect.Response[clouddriverv1.SyncTasksResponse], error)
	AbandonRollout(context.Context, *connect.Request[clouddriverv1.AbandonRolloutRequest],
	) (*connect.Response[clouddriverv1.AbandonRolloutResponse], error)
	GetDeckView(context.Context, *connect.Request[clouddriverv1.GetDeckViewRequest],
	) (*connect.Response[clouddriverv1.GetDeckViewResponse], error)
}

// MigrationProcedures are the procedures that only the migration of Clouddriver's own accounts needs.
type MigrationProcedures interface {
	NoticeAccount(context.Context, *connect.Request[clouddriverv1.NoticeAccountRequest],
	) (*connect.Response[clouddriverv1.NoticeAccountResponse], error)
	ReportAccounts(context.Context, *connect.Request[clouddriverv1.ReportAccountsRequest],
	) (*connect.Response[clouddriverv1.ReportAccountsResponse], error)
	ClaimInspection(context.Context, *connect.Request[clouddriverv1.ClaimInspectionRequest],
	) (*connect.Response[clouddriverv1.ClaimInspectionResponse], error)
	ReportInspection(context.Context, *connect.Request[clouddriverv1.InspectionResult],
	) (*connect.Response[clouddriverv1.ReportInspectionResponse], error)
}

// AccountSelector tells the plugin, with the account list, which of Clouddriver's own accounts it must report.
type AccountSelector interface {
	// AccountSelection returns a new message, or nil until the selection is known.
	AccountSelection() *clouddriverv1.Capture
	// AccountSelectionChanged returns a channel that is closed when the result of AccountSelection next changes.
	AccountSelectionChanged() <-chan struct{}
	// TrackPluginConnection registers a connected plugin until done is called.
	TrackPluginConnection() (done func())
}

// emptySelector selects no accounts.
type emptySelector struct{}

func (emptySelector) AccountSelection() *clouddriverv1.Capture { return &clouddriverv1.Capture{} }

func (emptySelector) AccountSelectionChanged() <-chan struct{} { return nil }

func (emptySelector) TrackPluginConnection() (done func()) { return func() {} }

// allProcedures implements the whole service. A procedure that nothing was attached for returns Unimplemented.
type allProcedures struct {
	*Server
	GroupProcedures
	MigrationProcedures
}

// AttachGroups adds the procedures of groups. It must be called before Run.
func (s *Server) AttachGroups(procedures GroupProcedures) { s.groups = procedures }

// AttachMigrations adds the procedures of migrations. It must be called before Run.
func (s *Server) AttachMigrations(procedures MigrationProcedures, selector AccountSelector) {
	s.migrations = procedures
	s.selector = selector
}

// ReserveOperation reserves one of the slots that all operations share. The caller must call release once.
func (s *Server) ReserveOperation() (release func(), err error) {
	select {
	case s.operationSlots <- struct{}{}:
		return func() { <-s.operationSlots }, nil
	default:
		return nil, fmt.Errorf("%d commands are already running", maxConcurrentOperations)
	}
}

// Stopping returns a channel that is closed when the server starts to shut down.
func (s *Server) Stopping() <-chan struct{} { return s.stopping }
