package bucket

import "testing"

// A resource limit of an Azure database or elastic pool is temporary, and does not indicate a bad
// login.
func TestAzureLimitsAreTransient(t *testing.T) {
	for _, number := range []int32{10928, 10929, 10936} {
		if err := refusedWith(number); outcomeOf(err, "") != destinationUnavailable || !isServerFull(err) {
			t.Errorf("error %d counts as a refusal of the login", number)
		}
	}
}
