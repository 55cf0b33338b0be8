/* Built for the major before this one. */
#define FIXTURE_MAJOR (QUEEN_ABI_MAJOR - 1)
#define FIXTURE_STAMP_SIZE offsetof(queen_build_stamp, kind)
#define FIXTURE_EXTENSION ""
#include "fixture.h"
