package group

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// checksumFieldPrefix is the text that begins the checksum, which is the last field of the last object in each JSON
// file of a data directory. The value is the CRC-32 of all bytes before the field. Earlier releases ignore the field,
// and drop it when they write the file.
const checksumFieldPrefix = `,"checksum":"`

// errChecksum means that a file is valid JSON but does not match its checksum.
var errChecksum = fmt.Errorf("%w: a file does not match its checksum", ErrDamaged)

// writeJSON atomically writes v to a file, with a checksum. v must encode as an object with at least one field, or as a
// list of such objects.
func writeJSON(file string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	end := bytes.LastIndexByte(raw, '}')
	return atomicfile.Write(file, slices.Concat(raw[:end], checksumFieldFor(raw[:end]), raw[end:]), 0o600)
}

func checksumFieldFor(b []byte) []byte {
	return fmt.Appendf(nil, `%s%08x"`, checksumFieldPrefix, crc32.ChecksumIEEE(b))
}

// readJSON decodes a file into v. If the file does not exist, v is unchanged. It may return ErrDamaged. If it returns
// errChecksum, it has still filled in v.
func readJSON(file string, v any) error {
	raw, err := os.ReadFile(file)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("%w: %s: %v: %s", ErrDamaged, file, err, rejoinAdvice)
	}
	if at := bytes.LastIndex(raw, []byte(checksumFieldPrefix)); at >= 0 &&
		!bytes.HasPrefix(raw[at:], checksumFieldFor(raw[:at])) {
		return fmt.Errorf("%w: %s: %s", errChecksum, file, rejoinAdvice)
	}
	return nil
}
