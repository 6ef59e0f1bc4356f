package store

import (
	"database/sql"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// encodeReasonCode returns the column value for the code of a message. The value includes the message's checksum,
// which bridges of 0.7.0 require.
func encodeReasonCode(code reasoncode.Code, message string) sql.NullString {
	return sql.NullString{String: fmt.Sprintf("%s/%08x", code, crc32.ChecksumIEEE([]byte(message))), Valid: code != ""}
}

// decodeReasonCode returns the code in a column, or "" if there is none for this message.
func decodeReasonCode(column sql.NullString, message string) reasoncode.Code {
	code, _, _ := strings.Cut(column.String, "/")
	if column != encodeReasonCode(reasoncode.Code(code), message) {
		return ""
	}
	return reasoncode.Code(code)
}
