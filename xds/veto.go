// SPDX-License-Identifier: Apache-2.0

package xds

// A veto keeps a stream's watermark (the log index up to which the client has ACKed everything) from stopping at a
// version that the client rejected. Once a newer version replaces the rejected version, the rejection is no longer
// reported. A watermark at the rejected version would then imply that the client had accepted it, and make it the
// version to fall back to. So whenever a rejection ends, the watermark waits until it can jump to the fleet's index at
// that time.
type veto struct {
	begun, ended int    // how many rejections the stream has had, and how many were resolved at the last check
	untilIndex   uint64 // the watermark does not move until it can reach this index
}

// isVetoed reports whether the stream's watermark must not advance to the log index answered, although the client has
// responded to everything up to that index. See veto.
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
