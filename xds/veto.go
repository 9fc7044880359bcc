// SPDX-License-Identifier: Apache-2.0

package xds

// A veto keeps the watermark of a stream from resting on a version that the client has rejected, once a newer version
// has replaced it and the rejection is therefore not reported. That would count as proof that the client has accepted
// it, and the rejected version would become the one to fall back on.
type veto struct {
	begun, ended int    // how many rejections the stream has had, and how many of them were over at the last look
	until        uint64 // the watermark stays where it is until it can reach this index
}

// isVetoed reports whether the watermark must stay, although the client has answered everything up to an index.
func (s *stream) isVetoed(answered uint64) bool {
	ended := s.veto.begun
	for t := range s.types {
		ended -= len(s.types[t].rejected)
	}
	if ended != s.veto.ended {
		s.fleet.mu.RLock()
		s.veto.ended, s.veto.until = ended, s.fleet.index
		s.fleet.mu.RUnlock()
	}
	return answered < s.veto.until
}
