/* Its entry ends before its table. */
#define FIXTURE_ENTRY_SIZE 8
#include "fixture.h"
