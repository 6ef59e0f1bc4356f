package cache

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// writeTask is a Write that has been converted to database rows and links.
type writeTask struct {
	account       string
	agentInstance string
	epoch         uint64
	items         []writeItem
	sizeBytes     int
	enqueuedAt    time.Time
	// rejections lists the changes that failed validation before the write was queued.
	rejections []*linkv1.Rejected
	// isBarrier is true for a task that writes nothing and finishes once the account's earlier tasks have finished.
	isBarrier bool
	onDone    func(taskResult)
	// cleanups are called when the task finishes, regardless of its outcome.
	cleanups []func()
}

func (t *writeTask) fence() store.Fence {
	return store.Fence{Account: t.account, HolderInstance: t.agentInstance, Epoch: t.epoch}
}

// taskResult is the result of a writeTask.
type taskResult struct {
	rejections   []*linkv1.Rejected
	deletedCount int
	err          error
}

// writeItem is a put or a delete of one row or one link.
type writeItem struct {
	typ   cats.Type // the type of the row, or of the link's source
	isPut bool
	row   store.Row // unused if link is set
	link  *store.Link
	// relType is the type of a link's target, and is empty for a row. entryKey is the item's key within its row group.
	// Both identify the item when a rejection is sent to the agent.
	relType  string
	entryKey string
}

// identity returns a key that is the same for all items that affect the same row or link.
func (i *writeItem) identity() string {
	if i.link != nil {
		return i.link.UUID
	}
	return string(i.typ) + " " + i.row.ID + " " + i.row.CachingAgent
}

func (i *writeItem) size() int {
	// overhead is the approximate statement size of a row without its body.
	const overhead = 256
	return len(i.row.Body) + overhead
}

func (i *writeItem) rejection(account string, epoch uint64, reason string) *linkv1.Rejected {
	return &linkv1.Rejected{
		Account: account, Epoch: epoch, Key: i.entryKey, Reason: reason,
		Group: &linkv1.Group{Type: string(i.typ), RelType: i.relType},
	}
}

// typesWithLowercaseNames is the set of kinds for which the API server accepts only lowercase names. Their IDs never
// differ only in case.
var typesWithLowercaseNames = func() map[cats.Type]bool {
	set := map[cats.Type]bool{}
	for _, t := range cats.DefaultTypes() {
		set[t] = true
	}
	return set
}()

// tableChanges groups the items of tasks by table, and skips the accounts in fenced. If several items affect the same
// row or link, only the last is kept. The tasks of an account must therefore be in order.
func (w *Writer) tableChanges(tasks []*writeTask, fenced map[string]bool) []store.TableChange {
	last := map[string]*writeItem{}
	revisions := map[cats.Type][]store.RevisionKey{}
	order := make([]string, 0, len(tasks))
	for _, t := range tasks {
		if fenced[t.account] {
			continue
		}
		for i := range t.items {
			it := &t.items[i]
			revisions[it.typ] = it.appendRevisionKeys(revisions[it.typ], t.account)
			id := it.identity()
			if _, seen := last[id]; !seen {
				order = append(order, id)
			}
			last[id] = it
		}
	}
	byType := map[cats.Type]*store.TableChange{}
	for _, id := range order {
		it := last[id]
		c := byType[it.typ]
		if c == nil {
			c = &store.TableChange{
				RowTable:             w.rowTable(it.typ),
				LinkTable:            w.linkTable(it.typ),
				Revisions:            revisions[it.typ],
				IDsMayCollide:        !typesWithLowercaseNames[it.typ],
				EvictedByClouddriver: it.typ == cats.Applications,
			}
			byType[it.typ] = c
		}
		switch {
		case it.link != nil && it.isPut:
			c.LinksToPut = append(c.LinksToPut, *it.link)
		case it.link != nil:
			c.LinkUUIDsToDelete = append(c.LinkUUIDsToDelete, it.link.UUID)
		case it.isPut:
			c.RowsToPut = append(c.RowsToPut, it.row)
		default:
			c.RowsToDelete = append(c.RowsToDelete, it.row)
		}
	}
	list := make([]store.TableChange, 0, len(byType))
	for _, c := range byType {
		list = append(list, *c)
	}
	return list
}

// collisionRejections returns a rejection for each row of t that is in rows. The rows argument lists the rows that were
// not stored, because MySQL's collation treats their IDs as equal to existing IDs.
func collisionRejections(t *writeTask, rows []store.Row) (list []*linkv1.Rejected) {
	for _, r := range rows {
		for i := range t.items {
			if it := &t.items[i]; it.isPut && it.link == nil && it.row.ID == r.ID &&
				it.row.CachingAgent == r.CachingAgent {
				list = append(list, it.rejection(t.account, t.epoch,
					"the ID conflicts with an existing row in MySQL (the names differ only in case or accents)"))
				break
			}
		}
	}
	return list
}
