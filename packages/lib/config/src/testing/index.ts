export { defaultText } from "../load.ts";
