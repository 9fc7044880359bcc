// SPDX-License-Identifier: Apache-2.0

package xds

// A veto keeps a stream's watermark (the log index up to which the client has ACKed everything) from stopping at a
// version that the client rejected.
//
// Once a newer version replaces a rejected version, the rejection is no longer reported. A watermark at the rejected
// version would then imply that the client had accepted that version, which would become the version to fall back to.
// So whenever a rejection ends, the stream notes the fleet's current log index, and the watermark stays put until it
// can jump to that index.
type veto struct {
	begun, ended int    // how many rejections the stream has had, and how many were resolved at the last check
	untilIndex   uint64 // the watermark does not move until it can reach this index
}

// isVetoed reports whether the stream's watermark must not advance to answeredIndex, although the client has responded
// to everything up to that log index. That is the case if the index may belong to a version that the client rejected.
func (s *stream) isVetoed(answeredIndex uint64) bool {
	ended := s.veto.begun
	for t := range s.types {
		ended -= len(s.types[t].rejected)
	}
	if ended != s.veto.ended {
		s.fleet.mu.RLock()
		s.veto.ended, s.veto.untilIndex = ended, s.fleet.index
		s.fleet.mu.RUnlock()
	}
	return answeredIndex < s.veto.untilIndex
}
