package ranking

// format1Operations returns the two hashes in which data format 1 recorded the operations of
// IncrementOnce, under the names that the upgrade command gives them.
//
// They cannot be converted, because they lack the member, so once.lua reads them until they expire. As
// in format 1, such an operation holds for every member and every window of the name.
func (s *store) format1Operations() (even, odd string) {
	key := s.keyOf("firstonce")
	return key + ":0", key + ":1"
}
