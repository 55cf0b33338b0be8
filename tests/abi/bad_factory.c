/* Its entry has no table. */
#define FIXTURE_TABLE_IN_ENTRY NULL
#include "fixture.h"
