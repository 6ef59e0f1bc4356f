package store

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// routineWrites lists the methods whose writes are no decisions, by the reason why a failover may lose them.
var routineWrites = map[string]string{
	"the cache repair restores it": `Attach AttachUnlessHeld CompleteRepair DeleteRevisions EnsureTables IndexRows
		MarkAllRowsLost MarkRowsLost ReleaseFences RetainRows ShareRevisions WriteCache`,
	"a bridge stores it again from its sessions": `AddReservations DeleteRejections DeleteSessionAccounts
		PauseForArmory PutAccount PutAgents PutAssignmentResults PutClusterInfo PutRejections RepairAccount
		ReplaceAgents RestoreTokenKey UpdateDeclaration`,
	"it is a heartbeat or a periodic report": `AdvanceMark HeartbeatRollout LastLoss LastRestore MarkTokensUsed
		PutBuiltInReport PutScanResult RecordBridgeHeartbeat RecordPipelinePause RecordTaskPolls RegisterBridge
		RenewBuiltInReport RequireTaskPoll SetEncryptionKeyIDs SetPlanBlockers UnregisterBridge`,
	"it is a lease or a request that expires": `AcquireRoleSync AcquireScanLease AcquireTaskLeases AddAgentUpgrade
		BlockNewAccounts CreateRoleSync CreateTaskLease DeleteAgentUpgrade DeleteRoleSync DisconnectAgent
		ReleaseScanLeases SaveTaskLease UnblockNewAccounts UpdateRoleSync UpdateTaskLeases`,
	"a loop repeats the step": `AdvanceReturn ClearPendingRollback DeleteAccount EndArmoryPauses PruneAuditEntries
		PruneChanges PruneGroupObjects PruneOperations PrunePreviousStates PruneRollouts PruneTaskLeases PruneTokens
		RecordFirstPoll UpdateHandover`,
	"it has no effect before a later decision":     `CreateWave`,
	"it is history, which an outage can also lose": `AddAuditEntry PutOperations`,
	"the process has no mark":                      `DropFairleadTables Migrate MigrateWithRetry`,
	"it only probes the database": `AccountsServedByArmory ActiveArmoryTables Diagnose HasTable Inspect
		MigrationBlocker ProbeDiskSpace ProbePrivileges PutMarker`,
}

func TestWrites_AreDecisionsOrRoutine(t *testing.T) {
	routine := sets.New[string]()
	for _, names := range routineWrites {
		routine.Insert(strings.Fields(names)...)
	}

	graph := readReferences(t)
	for name := range graph {
		reached := sets.New[string]()
		graph.visit(name, reached)
		if !token.IsExported(name) || !reached.Has("ExecContext") || reached.Has("runPossibleDecision") {
			continue
		}
		if !routine.Has(name) {
			t.Errorf("%s must write with runDecision or execDecision, or be listed in routineWrites", name)
		}
		routine.Delete(name)
	}
	if len(routine) > 0 {
		t.Errorf("remove %q from routineWrites", sets.List(routine))
	}
}

// referenceGraph has the identifiers in the body of each function and of each method of Store.
type referenceGraph map[string][]string

func (g referenceGraph) visit(name string, reached sets.Set[string]) {
	if reached.Has(name) {
		return
	}
	reached.Insert(name)
	for _, next := range g[name] {
		g.visit(next, reached)
	}
}

func readReferences(t *testing.T) referenceGraph {
	paths, err := filepath.Glob("*.go")
	must.NoError(t, err)
	graph := referenceGraph{}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		must.NoError(t, err)
		for _, declaration := range file.Decls {
			f, isFunction := declaration.(*ast.FuncDecl)
			if isFunction && (f.Recv == nil || identifiersIn(f.Recv).Has("Store")) {
				graph[f.Name.Name] = append(graph[f.Name.Name], identifiersIn(f.Body).UnsortedList()...)
			}
		}
	}
	return graph
}

func identifiersIn(root ast.Node) sets.Set[string] {
	names := sets.New[string]()
	for node := range ast.Preorder(root) {
		if identifier, ok := node.(*ast.Ident); ok {
			names.Insert(identifier.Name)
		}
	}
	return names
}
