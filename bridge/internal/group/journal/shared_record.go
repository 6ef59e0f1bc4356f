package journal

import (
	"context"
	"crypto/sha256"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// maxSharedDetails limits the decoded details that a journal keeps.
const maxSharedDetails = 4

// DecodeSharedRecord is like DecodeRecord, but the caller must not modify the record's Detail. After a rollout, Orca
// reads each of its objects, and each read needs the same detail, which describes all objects of all members.
func (j *Journal) DecodeSharedRecord(ctx context.Context, row store.Rollout) (*Record, error) {
	key := struct {
		id     string
		digest [sha256.Size]byte
	}{row.ID, sha256.Sum256(row.EncryptedDetail)}
	return j.decodeRecord(ctx, row, func(detail *Detail) error {
		if shared, found := j.sharedDetails.Get(key); found {
			*detail = shared.(Detail)
			return nil
		}
		err := j.decryptJSON(row.ID, row.EncryptedDetail, detail)
		if err == nil {
			j.sharedDetails.Add(key, *detail)
		}
		return err
	})
}

// FindSharedRecord is like FindRecord, with the restriction of DecodeSharedRecord.
func (j *Journal) FindSharedRecord(ctx context.Context, id string) (*Record, error) {
	return j.findRecord(ctx, id, j.DecodeSharedRecord)
}
