/** ID of the main routing table (RT_TABLE_MAIN). */
export const MAIN_TABLE = 254;
