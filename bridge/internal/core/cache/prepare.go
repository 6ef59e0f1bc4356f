package cache

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxTypesPerWrite limits the tables that one write can touch, because each unknown table costs extra queries.
const maxTypesPerWrite = 2000

// newTask converts a write to database rows and links. It rejects the invalid changes that can be detected without the
// database.
func (w *Writer) newTask(write Write) *writeTask {
	w.quotas.refreshPolicy(write.Account)
	t := &writeTask{
		account:       write.Account,
		agentInstance: write.AgentInstance,
		epoch:         write.Epoch,
		items:         make([]writeItem, 0, len(write.Changes)),
	}
	types := map[cats.Type]bool{}
	for _, change := range write.Changes {
		it, err := w.newItem(write.Account, change)
		if types[it.typ] = true; err == nil && len(types) > maxTypesPerWrite {
			err = fmt.Errorf("the write contains more than %d kinds", maxTypesPerWrite)
		}
		if err != nil {
			t.rejections = append(t.rejections, it.rejection(t.account, t.epoch, err.Error()))
			continue
		}
		t.sizeBytes += it.size()
		t.items = append(t.items, it)
	}
	return t
}

// newItem converts a change to an item. On error, the returned item still identifies the change.
func (w *Writer) newItem(account string, change *linkv1.Change) (writeItem, error) {
	switch c := change.GetChange().(type) {
	case *linkv1.Change_PutRow:
		return w.newPutRowItem(account, c.PutRow)
	case *linkv1.Change_DeleteRow:
		return w.newRowItem(account, catslink.KeyFromProto(c.DeleteRow))
	case *linkv1.Change_PutLink:
		it, err := w.newLinkItem(account, c.PutLink)
		if err == nil {
			err = w.quotas.checkKindsAllowed(account, it.typ, cats.Type(it.relType))
		}
		it.isPut = true
		return it, err
	case *linkv1.Change_DeleteLink:
		return w.newLinkItem(account, c.DeleteLink)
	}
	return writeItem{}, errors.New("the change type is not supported by this bridge")
}

func (w *Writer) newPutRowItem(account string, row *linkv1.Row) (writeItem, error) {
	key := catslink.KeyFromProto(row.GetKey())
	it, err := w.newRowItem(account, key)
	if err != nil {
		return it, err
	}
	if err := w.quotas.checkKindsAllowed(account, key.Type); err != nil {
		return it, err
	}
	body := row.GetBody()
	if len(body) > w.opts.MaxBodyBytes {
		return it, fmt.Errorf("body of %d bytes exceeds the limit of %d (cache.maximumBodyBytes)", len(body),
			w.opts.MaxBodyBytes)
	}
	if err := validateBody(account, key, it.row.ID, body); err != nil {
		return it, err
	}
	hash := sha256.Sum256(body)
	it.isPut, it.row.BodyHash, it.row.Body = true, hex.EncodeToString(hash[:]), string(body)
	it.row.IndexValue = indexValue(key.Type, it.row.ID)
	return it, nil
}

func (w *Writer) newRowItem(account string, key cats.Key) (writeItem, error) {
	it := writeItem{typ: key.Type, entryKey: key.Path()}
	if err := w.validateType(key.Type); err != nil {
		return it, err
	}
	id, err := w.dialect.ID(key, account)
	if err != nil {
		return it, err
	}
	it.row = store.Row{ID: id, CachingAgent: w.agentName(account, key.Type)}
	return it, nil
}

func (w *Writer) newLinkItem(account string, l *linkv1.Link) (writeItem, error) {
	link := catslink.LinkFromProto(l)
	it := writeItem{typ: link.From.Type, relType: string(link.To.Type), entryKey: link.ID(account)}
	for _, t := range []cats.Type{link.From.Type, link.To.Type} {
		if err := w.validateType(t); err != nil {
			return it, err
		}
	}
	if !w.dialect.CanLinkTo(link.To.Type) {
		return it, fmt.Errorf("cannot store links to type %s: the type name is longer than %d characters", link.To.Type,
			cats.MaximumTypeLength)
	}
	from, err := w.dialect.ID(link.From, account)
	if err != nil {
		return it, err
	}
	to, err := w.dialect.ID(link.To, account)
	if err != nil {
		return it, err
	}
	it.link = &store.Link{UUID: it.entryKey, ID: from, RelID: to, RelAgent: w.relAgentName(account, link.To.Type),
		RelType: string(link.To.Type)}
	return it, nil
}

// validateType checks that t is a valid kind and that its table exists or may be created. The type comes from an agent
// and becomes part of a table name, so it cannot be trusted.
func (w *Writer) validateType(t cats.Type) error {
	if t == "" || len(t) > 253 {
		return fmt.Errorf("type %q is not a valid kind", truncate.Text(string(t), maxQuotedLength))
	}
	for i := range len(t) {
		c := t[i]
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || i > 0 && (c >= '0' && c <= '9' || c == '.' || c == '-') {
			continue
		}
		return fmt.Errorf("type %q is not a valid kind", truncate.Text(string(t), maxQuotedLength))
	}
	if known, canAdd := w.tables.lookup(w.rowTable(t)); !known && !canAdd {
		return fmt.Errorf("cannot create a table for type %s: the cache already has tables for the maximum of %d kinds", t, maxTables)
	}
	return nil
}
