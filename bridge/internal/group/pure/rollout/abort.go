package rollout

// AbortEffect is what happens to the changes of an aborted rollout. The admin API shows its value.
type AbortEffect string

// The effects of an abort.
const (
	ChangesKept     AbortEffect = "changes-kept"
	RollbackFollows AbortEffect = "rollback-follows"
	RollbackStopped AbortEffect = "rollback-stopped"
)
