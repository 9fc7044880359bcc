// SPDX-License-Identifier: Apache-2.0

package xds

// A veto keeps a stream's watermark (the index up to which the client has ACKed everything) from stopping at a version
// that the client rejected. Once a newer version replaces the rejected version, the rejection is no longer reported. A
// watermark at the rejected version would then imply that the client had accepted it, and make it the fallback version.
type veto struct {
	begun, ended int    // the stream's total rejections, and how many had ended at the last check
	untilIndex   uint64 // the watermark does not move until it can reach this index
}

// isVetoed reports whether the watermark must not advance, although the client has answered everything up to the given
// index.
func (s *stream) isVetoed(answered uint64) bool {
	ended := s.veto.begun
	for t := range s.types {
		ended -= len(s.types[t].rejected)
	}
	if ended != s.veto.ended {
		s.fleet.mu.RLock()
		s.veto.ended, s.veto.untilIndex = ended, s.fleet.index
		s.fleet.mu.RUnlock()
	}
	return answered < s.veto.untilIndex
}
