/* What the gate (<bruit/gate.h>) asks of the aggregate module. */
#ifndef BR_MODULE_AGGREGATE_HIDDEN_H
#define BR_MODULE_AGGREGATE_HIDDEN_H

#include <bruit/aggregate.h>

/* Has the member peers, and got the values of none of them since it was last alone? False without the module. */
bool br_aggregate_awaits_comparison(const struct bruit_engine *engine);

#endif
