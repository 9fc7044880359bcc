package enroll

// Keeper is the former name of Renewer.
//
// Deprecated: Use Renewer.
type Keeper = Renewer

// Longest is the former name of MaxRenewal.
//
// Deprecated: Use MaxRenewal.
const Longest = MaxRenewal
